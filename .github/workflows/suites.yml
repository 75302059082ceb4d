name: Fixed set and release stage
on:
  workflow_call:
permissions:
  contents: read
jobs:
  suite:
    strategy:
      fail-fast: false
      matrix:
        suite:
          - gate
          - upgrade
          - clients
          - faults
          - gray
          - mutants
          - long
          - apache
          - tools
          - install
          - deploy
          - standby
          - calm
          - sqs
          - minio
          - seeds
          - bench
    uses: ./.github/workflows/suite.yml
    with:
      suite: ${{ matrix.suite }}
