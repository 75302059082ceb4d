name: Gate and all suites
on:
  workflow_call:
permissions:
  contents: read
jobs:
  suite:
    strategy:
      fail-fast: false
      matrix:
        suite: [gate, apache, clients, deploy, faults, gray, mutants, windows, bench]
    uses: ./.github/workflows/suite.yml
    with:
      suite: ${{ matrix.suite }}
