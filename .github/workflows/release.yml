name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  preconditions:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: The tag names the version
        run: |
          version=$(sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version."
            exit 1
          fi
      - name: The nightly checks can include Kubernetes
        if: vars.KUBERNETES_RUNNER == ''
        run: |
          echo "::error::A release needs the part kubernetes of .ci/nightly. Set KUBERNETES_RUNNER: see tests/README.md."
          exit 1

  ci:
    needs: preconditions
    uses: ./.github/workflows/ci.yml

  nightly:
    needs: preconditions
    uses: ./.github/workflows/nightly.yml

  files:
    name: files for ${{ matrix.architecture }}
    needs: preconditions
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    # The programs need at least this image's glibc, and the images contain its libraries.
    container: rust:1.100.1-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends busybox jq
      - run: deploy/package/release
      - name: The package installs, and its program runs
        run: apt-get install -y ./target/release-files/*.deb && millrace --version
      - uses: actions/upload-artifact@v4
        with:
          name: release-${{ matrix.architecture }}
          path: target/release-files

  # A maintainer reads the draft, and publishes it.
  draft:
    needs: [ci, nightly, files]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: release-*
          merge-multiple: true
          path: files
      - run: sha256sum --check SHA256SUMS-*
        working-directory: files
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # The page's relative links would not work on the release's page.
          folder=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/deploy/docs/reference
          sed -E "1d; s|\]\(([^):#][^):]*)\)|]($folder/\1)|g" deploy/docs/reference/release-notes.md >notes.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Millrace ${GITHUB_REF_NAME#v}" --notes-file notes.md files/*
