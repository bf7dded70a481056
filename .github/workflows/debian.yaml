# Runs a command as root on Debian 12, in a container on a hosted runner.
name: Debian

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # Compatibility tests read earlier releases.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      - name: Prepare the runner for a kubelet and its images
        run: |
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet
          sudo modprobe -a br_netfilter nf_tables overlay
      # The tests create namespaces, mounts and cgroups. buildah and containerd need volumes, since overlays do not nest.
      - name: Run the command
        env:
          COMMAND: ${{ inputs.command }}
        run: >-
          docker run --rm --init --privileged --cgroupns=host --shm-size=4g --sysctl net.ipv6.conf.all.disable_ipv6=0
          --volume /tmp --volume /var/tmp --volume /var/lib/containers
          --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" --volume "$PWD:/checkout:ro"
          --env CI --env LANG=C.UTF-8 --workdir /forebay
          buildpack-deps:bookworm bash -ec "cp -r /checkout/. .; $COMMAND"
