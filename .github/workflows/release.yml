# SPDX-License-Identifier: Apache-2.0
# docs/internals/releasing.md lists what the repository's owner must set up for this workflow.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  artifacts:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    environment: release
    container:
      # The oldest supported Debian, because the Debian packages need its libraries.
      image: debian:12
      # Buildah mounts and chroots.
      options: --privileged
    steps:
      - name: Install git, and update the libraries
        run: |
          apt-get -q update
          apt-get -q upgrade -y
          apt-get -q install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - name: Install Helm
        run: CGO_ENABLED=0 GOBIN=/usr/local/bin go install helm.sh/helm/v3/cmd/helm@v3.19.0
      - name: Build and sign
        env:
          SIGNING_KEY: ${{ secrets.RELEASE_SIGNING_KEY }}
          ORBITMQ_KEY_PASSPHRASE: ${{ secrets.RELEASE_KEY_PASSPHRASE }}
          CONTACT: ${{ vars.RELEASE_CONTACT }}
        run: |
          key=$(mktemp)
          trap 'rm -f "$key"' EXIT
          printf '%s\n' "${SIGNING_KEY:?set the secret RELEASE_SIGNING_KEY}" >"$key"
          unset SIGNING_KEY
          distribution/release.sh --key "$key" --tag "$GITHUB_REF_NAME" \
            ${CONTACT:+"-DCPACK_PACKAGE_CONTACT=$CONTACT"}
      - uses: actions/upload-artifact@v4
        with:
          name: orbitmq-${{ github.ref_name }}
          path: build/dist/release
          if-no-files-found: error
          # A rerun uploads under the same name.
          overwrite: true

  # This job is separate so that the build cannot write to the repository, and this job cannot read the key.
  publish:
    needs: artifacts
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    container:
      # test/install/publish_test.py tests Debian's gh and Buildah.
      image: debian:12
      options: --privileged
    steps:
      - name: Install the tools
        run: |
          apt-get -q update
          apt-get -q install -y --no-install-recommends buildah ca-certificates gh git python3
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: orbitmq-${{ github.ref_name }}
          path: artifacts
      - name: Create the release, and push the image
        env:
          GH_TOKEN: ${{ github.token }}
          REGISTRY: ${{ vars.RELEASE_REGISTRY }}
        run: distribution/release/publish.py artifacts "${REGISTRY:?set the variable RELEASE_REGISTRY}"
