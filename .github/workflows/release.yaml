name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/check.yaml

  # The targets of `make test-extended`. A hosted job may take six hours, so each kind of workload has its own.
  extended:
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-explore
          - test-threads
          - test-schedules
          - test-deliveries
          - test-workloads AREA=store
          - test-workloads AREA=outfeed
          - test-workloads AREA=announcer
          - test-workloads AREA=router
          - test-workloads AREA=conduit
          - test-workloads AREA=system
          - test-workloads AREA=redis
          - fuzz
          - conformance
          - test-delta-spark
          - soak
          - test-peers
          - test-lockdown
    uses: ./.github/workflows/debian.yaml
    with:
      command: tests/support/peers/scripts/install.sh; make ${{ matrix.target }}

  release:
    needs: [check, extended]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: azure/setup-helm@v4
        with:
          version: v3.22.2
      - uses: docker/setup-qemu-action@v3
        with:
          platforms: arm64
      - uses: docker/setup-buildx-action@v3
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
      - name: Build and push
        run: make release BUILDER=docker TAG="$GITHUB_REF_NAME" REGISTRY="ghcr.io/$GITHUB_REPOSITORY"
      - name: Attach the wheels and the chart to a release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md." build/dist/*
