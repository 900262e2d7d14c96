#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds and tests OrbitMQ, and installs the packages that the chosen tests need.
# docs/internals/testing/README.md has the details.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

# shellcheck source=cmake/deps.sh
. cmake/deps.sh

for argument in "$@"; do
  case "$argument" in
    -h | --help)
      cat <<'END'
Usage: ./test.sh [--list] [--junit DIR] [--bare-path] [SUITE | STAGE]...

  ./test.sh                  the core suite: build, lint, unit, simulation and end-to-end tests
  ./test.sh extended         linters, long fault tests, Apache's clients and servers; needs root
  ./test.sh nightly          what CI runs once a day: containers, platforms, sanitizers, fuzzers and more
  ./test.sh release          long campaigns and line coverage; takes hours
  ./test.sh lint unit        only these stages; --list shows all stages
  --junit DIR                also write the results to DIR as JUnit XML
  --bare-path                hide the commands that a fresh machine lacks from the core suite's tests

Run one case: ctest --test-dir build/release -R 'RouteTest.Build_NoMaster_HasOnlyReadQueues'
END
      exit 0
      ;;
  esac
done

orbitmq_is_recent python || orbitmq_install_packages build
packages=$(python3 test/stages.py --packages "$@")
[ -z "$packages" ] || orbitmq_install_packages "$packages"
exec python3 test/stages.py "$@" </dev/null
