# SPDX-License-Identifier: Apache-2.0
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12
      # The end-to-end tests create network namespaces, and the stage `bare` mounts and chroots.
      options: --privileged
    steps:
      - name: Install git, so that the checkout is a repository
        run: |
          apt-get -q update
          apt-get -q install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - uses: actions/cache@v4
        with:
          path: ~/.cache/ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: .ci/run --junit build/junit ${{ github.event_name == 'schedule' && 'nightly' || '' }}
      # Not part of .ci/run, where an old bug would block an unrelated change.
      - name: Simulate new seeds
        if: ${{ github.event_name == 'schedule' && !cancelled() }}
        shell: bash
        run: . cmake/deps.sh && ORBITMQ_WERROR=ON test/campaign.sh seeds 30
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: results
          path: |
            build/junit
            build/logs

  # No broker runs on Windows, so this only builds the SDK and links applications with it.
  msvc:
    runs-on: windows-latest
    timeout-minutes: 120
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
      - name: Install the libraries
        run: |
          vcpkg install --triplet x64-windows libdeflate libevent lz4 openssl pkgconf rapidjson zlib zstd
          packages=$(cygpath -m "$VCPKG_INSTALLATION_ROOT")/installed/x64-windows
          echo "CMAKE_PREFIX_PATH=$packages" >>"$GITHUB_ENV"
          echo "PKG_CONFIG=$packages/tools/pkgconf/pkgconf.exe" >>"$GITHUB_ENV"
      - name: Build and install the SDK
        run: |
          cmake -B build/sdk -DORBITMQ_SDK_ONLY=ON
          cmake --build build/sdk --config Release --parallel --target sdk rocketmq
          for component in client dev rocketmq; do
            cmake --install build/sdk --config Release --prefix build/prefix --component "$component"
          done
      - name: Link applications
        run: |
          cmake -S test/platforms/programs -B build/programs "-DSDK_PREFIX=$(cygpath -m "$PWD")/build/prefix"
          cmake --build build/programs --config Release --parallel
