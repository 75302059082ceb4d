name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      suite:
        type: string
        required: true
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 110
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the rolling upgrades start from released commits
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # As root, because it installs tools and creates network namespaces.
      - run: |
          sudo git config --system --add safe.directory '*'
          sudo env "PATH=$PATH" RINGLEDGER_CI_COMPLETE=true .ci/run ${SUITE:+"$SUITE"}
        env:
          SUITE: ${{ inputs.suite }}
