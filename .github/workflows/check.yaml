name: Check

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        part: [tests, package, cluster, long]
    uses: ./.github/workflows/debian.yaml
    with:
      command: .ci/run ${{ matrix.part }}
