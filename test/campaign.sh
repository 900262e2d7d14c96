#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Full-length versions of the tests that ./test.sh runs briefly (docs/internals/testing/README.md).
#
#   test/campaign.sh power-loss [IMAGES]    store images after a simulated power loss (100000)
#   test/campaign.sh errors [FLUSH]         fail each file system call, once and then permanently
#   test/campaign.sh bit-rot [COUNT]        corruption of every kind of store file (100000)
#   test/campaign.sh kill [CYCLES]          kill -9 of a broker under load (1000)
#   test/campaign.sh failover [COUNT]       all features under all kinds of fault; needs root (200)
#   test/campaign.sh secured [COUNT]        the same with access control; then changing users and keys (200)
#   test/campaign.sh tiered [COUNT]         the same with tiered storage, small disks and S3 outages (105)
#   test/campaign.sh upgrade                from release 0.2.0 and back, under load; needs root
#   test/campaign.sh election [COUNT]       time to replace a failed master; needs root (500)
#   test/campaign.sh soak [MINUTES]         leaks and losses in a secured cluster; needs root (90)
#   test/campaign.sh year                   a year of all features in the generated cluster; needs root
#   test/campaign.sh fuzz [SECONDS]         run each libFuzzer target under ASan and UBSan (300)
#   test/campaign.sh services [OPERATIONS]  transactions, delays and timers against a model (1000000)
#   test/campaign.sh pop [OPERATIONS]       pops, acks and expiries against a model (1000000)
#   test/campaign.sh seeds [MINUTES]        new seeds of every simulation scenario, at low priority (30)
#   test/campaign.sh repeat NAMES [TIMES]   repeat the matching tests under CPU load (20)
#
# Updates and uses build/release. Set SEED=n to change the random seed; only `seeds` picks a new one itself.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
  sed -n '3,22s/^# \{0,1\}//p' "$0"
  exit 2
}

[ $# -ge 1 ] || usage
command=$1
number=${2:-}
seed=${SEED:-1}
tree=build/release

# shellcheck source=cmake/progress.sh
. cmake/progress.sh

# prepare LABEL COMMAND...
prepare() {
  local log=build/logs/campaign-build.log
  orbitmq_with_progress "$1" "$log" "${@:2}" || { tail -n 30 "$log" >&2; exit 1; }
}

build() {
  prepare Configuring cmake --preset "${tree#build/}" -DORBITMQ_BUILD_TESTS=ON
  prepare Building cmake --build "$tree" --target "$@"
}

case $command in
  power-loss)
    build store_campaign
    exec "$tree/test-bin/store_campaign" power-loss --images "${number:-100000}" --seed "$seed"
    ;;
  errors)
    build store_campaign
    exec "$tree/test-bin/store_campaign" errors ${number:+--flush "$number"}
    ;;
  bit-rot)
    build store_campaign
    exec "$tree/test-bin/store_campaign" bit-rot --count "${number:-100000}" --seed "$seed"
    ;;
  kill)
    build mqnamesrv mqbroker e2e_client
    exec python3 test/e2e/kill_loop.py "$tree/bin/mqnamesrv" "$tree/bin/mqbroker" \
      "$tree/test-bin/e2e_client" --cycles "${number:-1000}" --seed "$seed"
    ;;
  failover | secured)
    build mqnamesrv mqbroker e2e_client mqadmin
    campaign=(python3 test/e2e/failover.py "$tree/bin/mqnamesrv" "$tree/bin/mqbroker"
      "$tree/test-bin/e2e_client" "$tree/bin/mqadmin" --failovers "${number:-200}")
    [ "$command" = secured ] || exec "${campaign[@]}" --features
    "${campaign[@]}" --features --secured
    exec "${campaign[@]}" --users
    ;;
  tiered)
    build mqnamesrv mqbroker e2e_client mqadmin
    exec python3 test/e2e/failover.py "$tree/bin/mqnamesrv" "$tree/bin/mqbroker" \
      "$tree/test-bin/e2e_client" "$tree/bin/mqadmin" --features --tiered --failovers "${number:-105}"
    ;;
  upgrade)
    build server tools e2e_client
    python3 test/upgrade/rolling_upgrade.py "$tree"
    exec python3 test/upgrade/package_upgrade.py "$tree/bin" "$tree/test-bin/e2e_client" build/upgrade
    ;;
  election)
    build mqnamesrv mqbroker e2e_client mqadmin
    exec python3 test/e2e/failover.py "$tree/bin/mqnamesrv" "$tree/bin/mqbroker" \
      "$tree/test-bin/e2e_client" "$tree/bin/mqadmin" --failovers "${number:-500}"
    ;;
  soak)
    # shellcheck source=cmake/deps.sh
    . cmake/deps.sh
    orbitmq_install_packages soak
    build mqnamesrv mqbroker e2e_client mqadmin
    exec python3 test/e2e/soak.py "$tree" "build/soak/$(date +%Y%m%d-%H%M%S)" --minutes "${number:-90}" \
      --seed "$seed"
    ;;
  year)
    build mqnamesrv mqbroker mqadmin mqstore
    exec python3 test/e2e/year.py "$tree" "build/year/$(date +%Y%m%d-%H%M%S)" --seed "$seed"
    ;;
  services)
    build broker_test
    ORBITMQ_OPERATIONS=${number:-1000000} ORBITMQ_SEED=$seed exec "$tree/test-bin/broker_test" \
      --gtest_filter='ServicesModel.*'
    ;;
  pop)
    build broker_features_test
    ORBITMQ_OPERATIONS=${number:-1000000} ORBITMQ_SEED=$seed exec "$tree/test-bin/broker_features_test" \
      --gtest_filter='PopModel.*'
    ;;
  seeds)
    renice -n 19 $$ >/dev/null
    build orbitmq_sim_run
    exec python3 test/sim/seed_campaign.py ${SEED:+"--seed=$SEED"} -- \
      "$tree/test-bin/orbitmq_sim" "${number:-30}"
    ;;
  fuzz)
    tree=build/asan
    build tests_fuzz
    printf '%s\n' build/asan/test-bin/*_fuzz |
      xargs -P "$(nproc)" -n 1 test/fuzz/run_fuzzer.py --seconds "${number:-300}" --seed "$seed"
    ;;
  repeat)
    [ $# -ge 2 ] || usage
    build all
    trap 'jobs -p | xargs -r kill' EXIT
    for _ in $(seq "$(nproc)"); do
      while :; do :; done &
    done
    ctest --test-dir "$tree" -R "$2" --no-tests=error --repeat "until-fail:${3:-20}" -j 3 --output-on-failure
    ;;
  *) usage ;;
esac
