name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}

env:
  NIGHTLY_LOGS: target/nightly

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "parts=$(.ci/nightly --list | jq -Rnc '[inputs] - ["kubernetes"]')" >>"$GITHUB_OUTPUT"
      - if: vars.KUBERNETES_RUNNER == ''
        run: echo "::warning::The part kubernetes is skipped, because KUBERNETES_RUNNER is not set. A release needs it."

  # One build serves all parts. It is the build of the packages and the images.
  programs:
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: deploy/package/build amd64
      - uses: actions/upload-artifact@v4
        with:
          name: programs
          path: |
            target/dist/millrace
            target/dist/millrace-broker
            target/dist/millrace-controller
          retention-days: 7

  part:
    name: ${{ matrix.part }}
    needs: [list, programs]
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-24.04
    # Debian, because the missing tools come from its packages.
    container:
      image: rust:1.100.1-bookworm
      # Some suites create network namespaces and mount loop devices.
      options: --init --privileged --volume /dev:/dev
    timeout-minutes: 300
    env:
      CARGO_TARGET_DIR: target
      MILLRACE_TEST_BINARIES: target/programs
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The suites with upgrades or measurements build older commits.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/tools runtimes >>"$GITHUB_PATH"
      - uses: actions/download-artifact@v4
        with:
          name: programs
          path: target/programs
      - run: chmod +x target/programs/*
      - run: .ci/nightly ${{ matrix.part }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: log-${{ matrix.part }}
          path: |
            target/nightly
            target/fuzz/*.log
            target/fuzz/*-*

  # This part needs a runner with a disposable cluster, and with the variables that tests/README.md lists for it.
  kubernetes:
    if: vars.KUBERNETES_RUNNER != ''
    runs-on: ${{ vars.KUBERNETES_RUNNER }}
    # A release may start while the nightly run uses the cluster.
    concurrency: kubernetes-cluster
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - run: .ci/nightly kubernetes
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: log-kubernetes
          path: target/nightly
