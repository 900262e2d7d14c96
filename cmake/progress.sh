# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The progress display for installing packages and building. Tested by test/install/progress_test.py.

# orbitmq_compiling: prints the targets that are being compiled in this checkout. Ninja names only the steps
# that have finished, and a unity file can take a minute.
orbitmq_compiling() {
  local process words targets='' object=' -o [^ ]*CMakeFiles/(orbitmq_)?([^ /]+)\.dir/'
  for process in /proc/[0-9]*; do
    [[ $process/cwd/.. -ef build ]] || continue
    { mapfile -d '' -t words <"$process/cmdline"; } 2>/dev/null || continue
    [[ ${words[*]} =~ $object && "$targets," != *" ${BASH_REMATCH[2]},"* ]] || continue
    targets+=", ${BASH_REMATCH[2]}"
  done
  printf '%s' "${targets#, }"
}

# orbitmq_show_progress LABEL: consumes standard input, and shows the elapsed time and ninja's `[done/total]`.
# A terminal gets one line that changes every second, and anything else a new line every five seconds. The
# clock drives the display, because one compiler can be silent for minutes.
orbitmq_show_progress() {
  local label=$1 interval=5 began=$SECONDS shown=0 elapsed line finished=0 total=0 bar text targets
  [ ! -t 1 ] || interval=1
  # A status above 128 is a timeout.
  while read -r -t 0.5 line || (($? > 128)); do
    if [[ $line =~ ^\[([0-9]+)/([0-9]+)\] ]]; then
      finished=${BASH_REMATCH[1]} total=${BASH_REMATCH[2]}
    fi
    elapsed=$((SECONDS - began))
    ((elapsed - shown >= interval)) || continue
    shown=$elapsed
    printf -v text '%s: %d:%02d' "$label" $((elapsed / 60)) $((elapsed % 60))
    if ((total > 0)); then
      printf -v bar '%*s' $((15 * finished / total)) ''
      printf -v text '%s [%-15s] %d of %d steps' "$text" "${bar// /#}" "$finished" "$total"
      targets=$(orbitmq_compiling)
      text+=${targets:+, compiling $targets}
    fi
    # A line that wraps cannot be overwritten.
    if [ -t 1 ]; then printf '\r%.79s\033[K' "$text"; else printf '%s\n' "$text"; fi
  done
  [ ! -t 1 ] || printf '\r\033[K'
}

# orbitmq_with_progress LABEL LOG COMMAND...: runs the command with its output in the file LOG, and returns
# its exit status.
orbitmq_with_progress() {
  local label=$1 log=$2 began=$SECONDS elapsed
  shift 2
  mkdir -p "$(dirname "$log")" || return
  echo "$label; the output is in ${log#"$PWD/"}"
  (
    set -o pipefail
    NINJA_STATUS='[%f/%t] ' "$@" </dev/null 2>&1 | tee "$log" | orbitmq_show_progress "$label"
  ) || return
  elapsed=$((SECONDS - began))
  printf '%s: done in %d:%02d\n' "$label" $((elapsed / 60)) $((elapsed % 60))
}
