name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
# A new commit cancels the run of its pull request. Each push to main gets a result.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true
jobs:
  test:
    uses: ./.github/workflows/suite.yml
    with:
      suite: ${{ github.event_name == 'push' && 'fixed' || 'fixed required' }}
  platforms:
    if: github.event_name == 'push'
    uses: ./.github/workflows/platforms.yml
