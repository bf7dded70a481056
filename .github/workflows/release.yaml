name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    # A disposable Debian 12 machine with micromamba, whose runner is root: the tests start a kubelet.
    runs-on: [self-hosted, linux, x64]
    timeout-minutes: 1200
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Compatibility tests read earlier releases.
          persist-credentials: false
      - run: .ci/run
      - run: make test-extended

  release:
    needs: [test]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - uses: azure/setup-helm@v4
        with:
          version: v3.19.0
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
