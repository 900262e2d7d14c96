#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the stages of ./test.sh, counts the test cases and prints the result.

When a stage fails, the end of its log is printed and the next stage still runs. The run fails if a stage
fails, if any test is skipped, or if a stage ran fewer cases than test/expected_counts requires.
The last line is `N passed, N failed`.
"""

import argparse
import collections
import ctypes
import json
import multiprocessing
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "test"))

import bare_path  # noqa: E402
from build_times import BuildTimes  # noqa: E402
from failure_reasons import reasons  # noqa: E402
from stage_progress import StageProgress  # noqa: E402
from test_counts import CountedRun, count_ctest_log, read_expected_counts, too_few_tests  # noqa: E402

TAIL_LINES = 60
REASON_LINES = 25
MINUTE = 60
# Extra time for background commands, which other stages may starve of CPU for this long.
STARVATION_ALLOWANCE = 40 * MINUTE

# A command line, and the timeout in seconds after which it counts as hung.
Command = collections.namedtuple("Command", "args timeout")


class Stage:
    """A stage: commands that must succeed, optionally followed by the tests with the given labels."""

    def __init__(self, name, commands=(), labels=(), tree="release", jobs=1, limit=25 * MINUTE):
        self.name = name
        self.commands = commands
        self.labels = labels
        self.tree = tree
        self.jobs = jobs
        self.limit = limit
        self.path = None  # Replaces PATH for the tests.


SUITES = {
    "core": ("build", "lint", "unit", "sim", "e2e"),
    "extended": ("format", "e2e-long", "shells", "s3", "interop"),
    "nightly": ("install", "console", "dropin", "bare", "containers", "monitoring", "bench-smoke", "golden",
                "mixed-groups", "more-faults", "s3-servers", "platforms", "clang", "asan", "fuzz",
                "asan-unit", "asan-sim", "injected", "races", "tsan"),
    "release": ("workflow", "site", "coverage", "power-loss", "disk-errors", "bit-rot", "kill", "failover",
                "secured", "tiered", "upgrade", "election", "services", "pop", "soak", "year",
                "long-fuzz", "clang-tests", "bare-core", "tarball", "reproducible", "systemd", "kubernetes"),
}
# How the summary classifies the cases of stages that are not functional tests.
KIND_OF_CASES = {**dict.fromkeys(("lint", "format"), "lint checks"),
                 **dict.fromkeys(("asan", "asan-unit", "asan-sim", "tsan"), "sanitizer reruns")}
CAMPAIGNS = {"disk-errors": "errors", "long-fuzz": "fuzz"}  # Their names in campaign.sh.

PRODUCT_DIRECTORIES = ("bench/", "broker/", "client/", "common/", "example/", "namesrv/", "remoting/",
                       "store/", "tools/")

# Stages that leave the CPUs mostly idle, because they wait for servers, JVMs and timers.
IDLE_STAGES = ("e2e", "e2e-long", "console", "interop", "dropin", "golden", "mixed-groups", "more-faults")


def build(preset, *targets):
    """Returns the commands that configure a preset with tests and build the targets (default: all)."""
    args = ["cmake", "--build", f"build/{preset}"]
    if targets:
        args += ["--target", *targets]
    return [Command(["cmake", "--preset", preset, "-DORBITMQ_BUILD_TESTS=ON"], 5 * MINUTE),
            Command(args, 60 * MINUTE)]


def has_tests(tree):
    """Whether a build tree is configured with tests. A tree created by quickstart.sh is not."""
    cache = ROOT / "build" / tree / "CMakeCache.txt"
    return cache.exists() and "ORBITMQ_BUILD_TESTS:BOOL=ON" in cache.read_text().splitlines()


def stages():
    """Returns every stage in run order. Stages that fail quickly and often come first."""
    def in_release(*rows):
        return [Stage(label, labels=[label], jobs=jobs, limit=limit * MINUTE) for label, jobs, limit in rows]

    def sanitized(*rows):
        return [Stage(name, build(tree, "tests_" + label), labels=[label], tree=tree, jobs=2)
                for name, label, tree in rows]

    result = [Stage("build", build("release"))]
    result += in_release(("lint", 2, 5), ("unit", 2, 10), ("sim", 2, 20), ("e2e", 3, 10), ("format", 2, 20),
                         ("e2e-long", 4, 20), ("shells", 1, 5), ("s3", 1, 10), ("interop", 1, 30))
    result += in_release(("install", 2, 15), ("console", 1, 15), ("dropin", 1, 10), ("bare", 1, 35),
                         ("containers", 1, 50), ("monitoring", 1, 15), ("bench-smoke", 1, 5),
                         ("golden", 1, 10), ("mixed-groups", 1, 40), ("more-faults", 2, 20),
                         ("s3-servers", 1, 40), ("platforms", 1, 55))
    # The "dev" tree is only configured, not built: its compile commands list each source separately.
    configure_dev = Command(["cmake", "--preset", "dev"], 5 * MINUTE)
    check_syntax = [sys.executable, "cmake/clang_syntax.py", "build/dev"]
    result.append(Stage("clang", [configure_dev,
                                  Command([sys.executable, "test/lint/counts_test.py", "--clang"], MINUTE),
                                  Command([*check_syntax, *PRODUCT_DIRECTORIES], 20 * MINUTE)]))
    # The injected bugs are compiled into the "asan" tree.
    result += sanitized(("asan", "asan", "asan"), ("fuzz", "fuzz", "asan"),
                        ("asan-unit", "unit", "asan"), ("asan-sim", "sim", "asan"),
                        ("injected", "injected", "asan"), ("races", "races", "tsan"),
                        ("tsan", "tsan", "tsan"))
    result.append(Stage("workflow", [Command(["actionlint"], MINUTE),
                                     Command(["test/install/publish_test.py"], 15 * MINUTE)], tree=None))
    result.append(Stage("site", [Command([sys.executable, "docs/build_site.py"], 15 * MINUTE)], tree=None))
    result.append(Stage("coverage", [Command([sys.executable, "test/coverage.py"], 60 * MINUTE)], tree=None))
    for name in SUITES["release"][3:SUITES["release"].index("clang-tests")]:
        campaign = Command(["test/campaign.sh", CAMPAIGNS.get(name, name)], 240 * MINUTE)
        result.append(Stage(name, [campaign], tree=None))
    # The "asan-unit" stage already compiles most tests with Clang. This check adds their missing includes.
    result.append(Stage("clang-tests", [configure_dev, Command([*check_syntax, "test/"], 20 * MINUTE)],
                        tree=None))
    in_bare_debian = Command(["test/install/bare_debian.sh", "--core-suite", "build"], 90 * MINUTE)
    result.append(Stage("bare-core", [in_bare_debian], tree=None))
    result.append(Stage("tarball", [Command(["distribution/release.sh", "--tarball-only"], 75 * MINUTE),
                                    Command(["test/install/tarball_test.py"], 30 * MINUTE)], tree=None))
    result.append(Stage("reproducible", [Command(["test/install/reproducible.sh"], 150 * MINUTE)], tree=None))
    under_systemd = [sys.executable, "test/e2e/systemd_cluster.py", "build/release/bin",
                     "build/release/test-bin/e2e_client", "build/systemd"]
    result.append(Stage("systemd", [Command(under_systemd, 30 * MINUTE)]))
    on_kubernetes = Command(["test/install/kubernetes_test.py", "build/release"], 50 * MINUTE)
    result.append(Stage("kubernetes", [on_kubernetes]))
    return result


class BackgroundBuild:
    """Runs the build commands of later stages in the background while earlier stages leave the CPUs idle.

    A child process runs these commands in stage order, at the lowest priority. Each stage waits for its own
    commands before it runs its tests, so a failure is reported under the right stage.
    """

    def __init__(self, chosen, logs):
        self.pid = None
        self._chosen, self._stages = chosen, []
        self._logs = logs
        self._process = self._results = None
        self._received = []

    def before(self, stage):
        """Starts the background process at the first stage that is mostly idle."""
        if self._process is None and stage.name in IDLE_STAGES:
            self._stages = [later for later in self._chosen[self._chosen.index(stage):]
                            if later.commands and later.name not in SUITES["release"]]
            context = multiprocessing.get_context("fork")
            self._results, results = context.Pipe(duplex=False)
            self._process = context.Process(target=self._work, args=(results,))
            self._process.start()
            results.close()
            self.pid = self._process.pid

    def result(self, stage):
        """Waits for a stage's commands; returns (problem or None, Spent), or None if they were not queued."""
        if stage not in self._stages:
            return None
        # Also wait for the later stages of a sanitizer tree: ctest fails if it lists a tree during a build.
        last = max(index for index, other in enumerate(self._stages)
                   if other is stage or stage.tree not in (None, "release") and other.tree == stage.tree)
        try:
            while len(self._received) <= last:
                self._received.append(self._results.recv())  # Results arrive in stage order.
        except EOFError:
            return "the background build exited unexpectedly", Spent(0, 0)
        return self._received[self._stages.index(stage)]

    def _work(self, results):
        os.nice(19)
        try:
            for stage in self._stages:
                clock = Stopwatch()
                problem = run_commands(stage, self._logs / f"{stage.name}.log", STARVATION_ALLOWANCE)
                results.send((problem, clock.spent()))
        except KeyboardInterrupt:
            pass

    def stop(self):
        """Stops the background process if it is still running."""
        if self._process is not None:
            if self._process.is_alive():
                os.kill(self.pid, signal.SIGINT)
            self._process.join()


# Wall-clock and CPU minutes.
Spent = collections.namedtuple("Spent", "wall cpu")


class Stopwatch:
    """Measures this process and its children. A child's CPU time counts once it has been reaped."""

    def __init__(self):
        self._wall, self._cpu = time.monotonic(), self._used()

    def spent(self):
        """Returns the time used since construction."""
        return Spent((time.monotonic() - self._wall) / MINUTE, (self._used() - self._cpu) / MINUTE)

    @staticmethod
    def _used():
        uses = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
        return sum(use.ru_utime + use.ru_stime for use in uses)


def adopt_orphans():
    """Makes this process the parent of orphaned descendants, so that reap_orphans() finds them all."""
    pr_set_child_subreaper = 36
    ctypes.CDLL(None, use_errno=True).prctl(pr_set_child_subreaper, 1, 0, 0, 0)


def children_of(pid):
    """Returns the direct children of a process as (pid, command line) pairs."""
    found = []
    for task in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
        try:
            for child in task.read_text().split():
                args = pathlib.Path(f"/proc/{child}/cmdline").read_bytes().split(b"\0")
                found.append((int(child), b" ".join(args).decode(errors="replace").strip()))
        except OSError:
            continue  # The process exited during the scan.
    return found


def descendants_of(pid, spared=None):
    """Returns all descendants of a process, except the `spared` child and its descendants."""
    found = []
    for child, args in children_of(pid):
        if child != spared:
            found += [(child, args), *descendants_of(child)]
    return found


def reap_orphans(background):
    """Kills the processes that a stage left running, except the background build; returns their commands."""
    left = {pid: args for pid, args in descendants_of(os.getpid(), spared=background.pid)
            if args}  # A zombie has an empty command line.
    for pid in left:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
    while True:
        for pid, _ in children_of(os.getpid()):
            if pid != background.pid:
                os.waitpid(pid, os.WNOHANG)
        if not any(pathlib.Path(f"/proc/{pid}").exists() for pid in left):
            return list(left.values())
        time.sleep(0.001)


def run_logged(command, log_path):
    """Runs one command, appending its output to the log. Returns None, or a description of the failure."""
    line = " ".join(command.args)
    with open(log_path, "ab") as log:
        log.write(f"$ {line}\n".encode())
        log.flush()
        try:
            process = subprocess.Popen(command.args, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log,
                                       stderr=subprocess.STDOUT, start_new_session=True)
        except OSError as error:
            return f"cannot start '{line}': {error}"
        try:  # Linux divides CPU time among sessions first, so give the new one this process's nice value.
            pathlib.Path(f"/proc/{process.pid}/autogroup").write_text(str(os.nice(0)))
        except OSError:
            pass
        try:
            status = process.wait(command.timeout)
        except (subprocess.TimeoutExpired, KeyboardInterrupt) as stop:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            if isinstance(stop, KeyboardInterrupt):
                raise
            return f"'{line}' timed out after {command.timeout // MINUTE} minutes"
    return None if status == 0 else f"'{line}' exited with status {status}"


def labelled_tests(stage):
    """Returns the label pattern and the stage's ctest names, excluding fixtures that ctest adds."""
    pattern = "^(" + "|".join(stage.labels) + ")$"
    listing = subprocess.run(["ctest", "--test-dir", f"build/{stage.tree}", "-L", pattern,
                              "--show-only=json-v1"], cwd=ROOT, stdin=subprocess.DEVNULL,
                             capture_output=True, text=True, check=False)
    if listing.returncode != 0:
        return pattern, None
    names = set()
    for test in json.loads(listing.stdout)["tests"]:
        for entry in test.get("properties", []):
            if entry["name"] == "LABELS" and set(entry["value"]) & set(stage.labels):
                names.add(test["name"])
    return pattern, names


def run_commands(stage, log_path, extra_time=0):
    """Runs a stage's commands with a fresh log. Returns None, or a description of the failure."""
    log_path.unlink(missing_ok=True)
    for command in stage.commands:
        problem = run_logged(command._replace(timeout=command.timeout + extra_time), log_path)
        if problem:
            return problem
    return None


def run_stage(stage, log_path, background, junit):
    """Runs one stage; returns its CountedRun and the time that its commands took in the background."""
    problem, spent = background.result(stage) or (run_commands(stage, log_path), Spent(0, 0))
    if problem:
        run = CountedRun()
        run.problems.append(problem)
        return run, spent
    return (run_tests(stage, log_path, junit) if stage.labels else CountedRun()), spent


def run_tests(stage, log_path, junit):
    """Runs the tests with the labels of a stage; returns their CountedRun."""
    run = CountedRun()
    pattern, names = labelled_tests(stage)
    if names is None:
        run.problems.append(f"build/{stage.tree} has no test list; run ./test.sh build first")
        return run
    if not names:
        return run
    args = ["ctest", "--test-dir", f"build/{stage.tree}", "-V", "-L", pattern, "-j", str(stage.jobs)]
    if junit:
        # ctest reports each binary or script, and GoogleTest reports the individual cases.
        args = ["env", f"GTEST_OUTPUT=xml:{junit / stage.name}/", *args,
                "--output-junit", f"{junit / stage.name}.xml"]
    if stage.path:
        args = ["env", f"PATH={stage.path}", *args]
    problem = run_logged(Command(args, stage.limit), log_path)
    run = count_ctest_log(log_path.read_text(errors="replace"), names)
    if problem and not run.problems and run.failed == 0:
        run.problems.append(problem)
    return run


def show_failure(stage, run, log_path):
    """Prints why the stage failed and the end of its log."""
    print(f"--- {stage.name} failed: {len(run.problems)} problem(s), {run.failed} failed case(s)")
    for problem in run.problems:
        print(f"    {problem}")
    if log_path.exists():
        lines = log_path.read_text(errors="replace").splitlines()
        marks = r"\[  FAILED  \]|FAILED:|FAILED  +\S|\berror:|\bFAIL\b"
        hints = [line for line in lines if re.search(marks, line)]
        print(f"--- error lines in {log_path.relative_to(ROOT)}")
        print("\n".join(hints[:TAIL_LINES]))
        print(f"--- last {TAIL_LINES} lines")
        print("\n".join(lines[-TAIL_LINES:]))
    sys.stdout.flush()


def print_reasons(results, logs):
    """Repeats the failure details at the end, which is often the only part of a long run that is read."""
    for stage, run, *_ in results:
        log_path = logs / f"{stage.name}.log"
        if (run.problems or run.failed) and log_path.exists():
            print(f"--- {stage.name}: failure details")
            print("\n".join(reasons(log_path.read_text(errors="replace"), REASON_LINES)))


def print_table(results, expected):
    """Prints one row per stage; returns the total numbers of passed and failed cases."""
    print(f"\n{'stage':<12} {'result':<7} {'minutes':>8} {'bg':>6} {'cpu':>6} {'passed':>7} {'failed':>7} "
          f"{'minimum':>7}")
    passed = failed = 0
    for stage, run, spent, background in results:
        ok = not run.problems and run.failed == 0
        # A stage without test cases (build, clang) that fails, or an uncounted problem, is one failure.
        stage_failed = max(run.failed, 0 if ok else 1)
        minimum = expected.get(stage.name, "-")
        print(f"{stage.name:<12} {'ok' if ok else 'FAILED':<7} {spent.wall:>8.1f} {background.wall:>6.1f} "
              f"{spent.cpu + background.cpu:>6.1f} {run.passed:>7} {stage_failed:>7} {minimum:>7}")
        passed += run.passed
        failed += stage_failed
    print(f"{'all':<20} {sum(row[2].wall for row in results):>8.1f} {'':>6} "
          f"{sum(row[2].cpu + row[3].cpu for row in results):>6.1f} {passed:>7} {failed:>7}")
    for stage, run, *_ in results:
        for problem in run.problems:
            print(f"{stage.name}: {problem}")
    kinds = dict.fromkeys(("functional tests", "lint checks", "sanitizer reruns"), 0)
    for stage, run, *_ in results:
        kinds[KIND_OF_CASES.get(stage.name, "functional tests")] += run.passed
    print("\npassed: " + ", ".join(f"{count} {kind}" for kind, count in kinds.items()))
    return passed, failed


def stage_names(args):
    """Expands suite and stage names into stage names; exits with an error for an unknown name."""
    names = [name for arg in args or ["core"] for name in SUITES.get(arg, [arg])]
    known = [stage.name for stage in stages()]
    unknown = [name for name in names if name not in known]
    if unknown:
        sys.exit(f"error: no suite or stage named {', '.join(unknown)}\n{list_of_stages()}")
    return names


def list_of_stages():
    """Returns one line per suite."""
    return "\n".join(f"{suite + ':':<10}{' '.join(names)}" for suite, names in SUITES.items())


def chosen_stages(names):
    """Returns the stages to run, preceded by the build stage if they need it."""
    known = stages()
    chosen = [stage for stage in known if stage.name in names]
    only_checks = set(names) <= {"lint", "format"}
    labels = [label for stage in chosen for label in stage.labels]
    if labels and set(names) <= set(SUITES["core"]):
        known[0].commands = build("release", *("tests_" + label for label in labels))
    needs_release = any(stage.tree == "release" and stage.name != "build" for stage in chosen)
    if needs_release and "build" not in names and not only_checks:
        chosen.insert(0, known[0])  # Quick when nothing has changed.
    elif only_checks and not has_tests("release"):
        subprocess.run(build("release")[0].args, cwd=ROOT, check=False, stdout=subprocess.DEVNULL)
    return chosen


def run_stages(chosen, expected, logs, junit):
    """Runs the stages; returns (stage, CountedRun, Spent, Spent in the background) for each."""
    results = []
    background = BackgroundBuild(chosen, logs)
    try:
        for stage in chosen:
            print(f"=== {stage.name}", flush=True)
            clock = Stopwatch()
            log_path = logs / f"{stage.name}.log"
            background.before(stage)
            with StageProgress(stage.name, log_path):
                run, spent_background = run_stage(stage, log_path, background, junit)
            for args in reap_orphans(background):
                run.problems.append(f"killed a leftover process: {args[:200]}")
            run.problems += too_few_tests(stage.name, run, expected)
            spent = clock.spent()
            results.append((stage, run, spent, spent_background))
            if run.problems or run.failed:
                show_failure(stage, run, log_path)
            print(f"=== {stage.name}: {run.passed} passed, {run.failed} failed, {spent.wall:.1f} minutes",
                  flush=True)
    finally:
        background.stop()
    return results


def main():
    """Parses the command line and runs the stages."""
    parser = argparse.ArgumentParser(prog="./test.sh", description="Builds and tests OrbitMQ.")
    parser.add_argument("--list", action="store_true", help="list the suites and their stages, then exit")
    parser.add_argument("--junit", type=lambda text: pathlib.Path(text).resolve(), metavar="DIR",
                        help="also write the results as JUnit XML")
    parser.add_argument("--bare-path", action="store_true",
                        help="hide the commands that a fresh machine lacks from the core suite's tests")
    parser.add_argument("--packages", action="store_true", help="print the required package set, then exit")
    parser.add_argument("stage", nargs="*", help="suites or stages to run (default: core)")
    arguments = parser.parse_intermixed_args()
    names = stage_names(arguments.stage)
    if arguments.packages:
        beyond_core = "platforms" if "platforms" in names else "all"
        print("" if arguments.list else "test" if set(names) <= set(SUITES["core"]) else beyond_core)
        return 0
    if arguments.list:
        print(list_of_stages())
        return 0
    if arguments.junit:
        arguments.junit.mkdir(parents=True, exist_ok=True)
    expected = read_expected_counts(ROOT / "test/expected_counts", [stage.name for stage in stages()])
    # Recording 30 stack frames per allocation and faulting in fresh memory take much of the run time. Manual
    # runs keep the defaults.
    os.environ.setdefault(
        "ASAN_OPTIONS", "malloc_context_size=4:quarantine_size_mb=64:allocator_release_to_os_interval_ms=-1")
    adopt_orphans()
    logs = ROOT / "build/logs"
    logs.mkdir(parents=True, exist_ok=True)
    build_times = BuildTimes(ROOT / "build")
    chosen = chosen_stages(names)
    if arguments.bare_path:
        path = bare_path.create(ROOT / "build/bare-path")
        for stage in chosen:
            stage.path = path if stage.name in SUITES["core"] else None
    results = run_stages(chosen, expected, logs, arguments.junit)
    print_reasons(results, logs)
    (logs / "compile-times.txt").write_text(build_times.table() + "\n")
    passed, failed = print_table(results, expected)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
