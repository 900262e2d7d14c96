#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how ./test.sh counts cases, detects problems and reports them, and the build helper scripts."""

import pathlib
import re
import subprocess
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")
sys.path.insert(1, f"{sys.path[0]}/../../cmake")

import bare_path
import clang_syntax
import stages
from build_times import BuildTimes
from failure_reasons import reasons
from harness import Report, free_ports
from test_counts import count_ctest_log, read_expected_counts, too_few_tests

TEST_FOLDER = pathlib.Path(__file__).resolve().parent.parent
GTEST = "3: [==========] 5 tests from 1 test suite ran.\n3: [  PASSED  ] 5 tests.\n"
OK = "1/1 Test  #3: store_test ...................   Passed    0.12 sec\n"
BAD = "1/1 Test  #3: store_test ...................***Failed    0.12 sec\n"

# (name, log, counted tests, passed, failed, text expected in each problem)
CASES = [
    ("gtest totals", GTEST + OK, ["store_test"], 5, 0, []),
    ("one gtest case", "3: [  PASSED  ] 1 test.\n" + OK, ["store_test"], 1, 0, []),
    ("gtest failures", "3: [  PASSED  ] 4 tests.\n3: [  FAILED  ] 1 test, listed below:\n" + BAD,
     ["store_test"], 4, 1, []),
    ("closing line of a script", "3: noise\n3: 7 passed, 0 failed\n3: \n" + OK, ["store_test"], 7, 0, []),
    ("closing line wins over gtest output before it", GTEST + "3: 2 passed, 0 failed\n" + OK,
     ["store_test"], 2, 0, []),
    ("closing line that is not last", "3: 7 passed, 0 failed\n3: more\n" + OK, ["store_test"], 0, 0,
     ["neither gtest totals"]),
    ("script failures", "3: 6 passed, 2 failed\n" + BAD, ["store_test"], 6, 2, []),
    ("failures reported with status 0", "3: 6 passed, 2 failed\n" + OK, ["store_test"], 6, 2, ["status 0"]),
    ("test without totals", "3: done\n" + OK, ["store_test"], 0, 0, ["neither gtest totals"]),
    ("crash after the totals", GTEST + BAD, ["store_test"], 5, 0, ["Failed"]),
    ("timeout", "1/1 Test  #3: store_test ...................***Timeout  9.00 sec\n", ["store_test"], 0, 0,
     ["Timeout"]),
    ("segmentation fault", "1/1 Test  #3: store_test ........***Exception: SegFault  0.12 sec\n",
     ["store_test"], 0, 0, ["Exception"]),
    ("skipped by ctest", "1/1 Test  #3: store_test ...................***Skipped   0.00 sec\n",
     ["store_test"], 0, 0, ["Skipped"]),
    ("not run", "1/1 Test  #3: store_test ...................***Not Run   0.00 sec\n", ["store_test"], 0, 0,
     ["Not Run"]),
    ("skipped by gtest", "3: [  PASSED  ] 4 tests.\n3: [  SKIPPED ] 1 test, listed below:\n" + OK,
     ["store_test"], 4, 0, ["skipped"]),
    ("disabled in gtest", GTEST + "3:   YOU HAVE 2 DISABLED TESTS\n" + OK, ["store_test"], 5, 0,
     ["disabled"]),
    ("missing from the log", OK.replace("store", "other"), ["store_test"], 0, 0, ["did not finish"]),
    ("fixture without counts", GTEST + OK + "2/2 Test  #4: peers_install .....   Passed    0.12 sec\n",
     ["store_test"], 5, 0, []),
    ("failed fixture", GTEST + OK + "2/2 Test  #4: peers_install .....***Failed    0.12 sec\n",
     ["store_test"], 5, 0, ["peers_install"]),
    ("two tests interleaved", "3: [  PASSED  ] 4 tests.\n4: 2 passed, 0 failed\n" + OK
     + "2/2 Test  #4: tidy .....   Passed    0.12 sec\n", ["store_test", "tidy"], 6, 0, []),
]


def check_case(name, log, names, passed, failed, texts):
    """Returns a description of the mismatch, or None."""
    run = count_ctest_log(log, names)
    if (run.passed, run.failed) != (passed, failed):
        return f"{name}: counted {run.passed} and {run.failed}, expected {passed} and {failed}"
    if len(run.problems) != len(texts):
        return f"{name}: problems {run.problems}, expected {texts}"
    for problem, text in zip(run.problems, texts):
        if text not in problem:
            return f"{name}: '{problem}' does not mention '{text}'"
    return None


def check_expected(text, good):
    """Whether an expected_counts file with this text is accepted if `good`, and rejected otherwise."""
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "expected_counts"
        path.write_text(text)
        try:
            result = read_expected_counts(path, ["unit", "sim"])
        except SystemExit as stop:
            return not good and "expected_counts:1" in str(stop)
        return good and result == {"unit": 3}


def check_minimum_count():
    """Running fewer cases than required is a problem; failed cases count as run."""
    run = count_ctest_log("3: 6 passed, 2 failed\n" + BAD, ["store_test"])
    return (too_few_tests("unit", run, {"unit": 8}) == []
            and len(too_few_tests("unit", run, {"unit": 9})) == 1
            and too_few_tests("sim", run, {"unit": 9}) == [])


def check_reasons():
    """A failure excerpt has only the lines of its own test, and respects the line limit."""
    log = ("3: [ RUN      ] A.B\n3: ../a_test.cc:7: Failure\n4: [       OK ] C.D (0 ms)\n3: Value of: x\n"
           "4: ==9==ERROR: AddressSanitizer: heap-use-after-free\n3:   Actual: false\n4: #0 in F a.cc:1\n")
    expected = ["../a_test.cc:7: Failure", "Value of: x", "  Actual: false",
                "==9==ERROR: AddressSanitizer: heap-use-after-free", "#0 in F a.cc:1"]
    return (reasons(log, 40) == expected and reasons(log, 2) == expected[:2]
            and reasons("FAILED: x.o \ng++ x.cc\nx.cc:1:2: error: no\n", 9) ==
            ["FAILED: x.o ", "g++ x.cc", "x.cc:1:2: error: no"]
            and reasons("3: ok      b (1 s)\n3: FAILED  c: it\nThe following tests FAILED:\n", 9) ==
            ["FAILED  c: it"] and reasons("3: FAILED   d it\n", 9) == ["FAILED   d it"]
            and reasons(GTEST + OK, 9) == [])


def check_build_times():
    """Only new compilations count, per target and tree, even if ninja has rewritten its log."""
    old = "0\t9000\t7\tstore/CMakeFiles/orbitmq_store.dir/old.cc.o\tab\n"
    new = ("0\t1500\t8\tstore/CMakeFiles/orbitmq_store.dir/log.cc.o\tcd\n"
           "1500\t1600\t8\tbin/mqbroker\tef\n")
    with tempfile.TemporaryDirectory() as folder:
        for tree in ("release", "asan"):
            (pathlib.Path(folder) / tree).mkdir()
        log = pathlib.Path(folder) / "release/.ninja_log"
        log.write_text("# ninja log v5\n" + old)
        times = BuildTimes(pathlib.Path(folder))
        empty = times.table().splitlines()
        log.write_text("# ninja log v5\n" + new + old)
        (pathlib.Path(folder) / "asan/.ninja_log").write_text(old)
        rows = [line.split() for line in times.table().splitlines()]
    return (empty[1].split() == ["all", "0.0"] and rows[0][-3:] == ["asan", "release", "all"]
            and rows[1] == ["orbitmq_store", "9.0", "1.5", "10.5"]
            and rows[-1] == ["all", "9.0", "1.6", "10.6"])


def check_united_sources():
    """Unity builds group sources evenly within the size limit, and keep clashing file-local names apart."""
    sources = {"a.cc": "namespace {\nconstexpr int kMax = 1;\nint Of(int x) {\n  return x;\n}\n"
                       "}  // namespace\n",
               "b.cc": "namespace {\nstruct Of {};\n}  // namespace\n",
               "c.cc": "namespace x {\nint Of(int x);\nconstexpr int kMax = 1;\n}  // namespace x\n",
               "d.cc": "namespace {\nusing std::string;\nchar kMax[] = \"\";\n}  // namespace\n"}
    with tempfile.TemporaryDirectory() as folder:
        for name, text in sources.items():
            (pathlib.Path(folder) / name).write_text(text)
        command = [sys.executable, TEST_FOLDER.parent / "cmake/unite_sources.py", "3"]
        targets = {"clashing": sources, "even": ["a.cc", *["c.cc"] * 3]}
        plan = "".join(";".join([target, *(f"{folder}/{name}" for name in (target, *names))]) + "\n"
                       for target, names in targets.items())
        lines = subprocess.run(command, input=plan, capture_output=True, text=True, check=True).stdout
        units = [(target, *re.findall(r"(\w+)\.cc\"", pathlib.Path(path).read_text()))
                 for target, path in (line.split(" ", 1) for line in lines.splitlines())]
    return units == [("clashing", "a"), ("clashing", "b", "c", "d"), ("even", "a", "c"), ("even", "c", "c")]


def check_clang():
    """The Clang check rejects a source that does not compile alone, whatever the other sources include."""
    neighbour = '#include <unistd.h>\n#include "a.h"\nnamespace {\nint B() { return A() + getpid(); }\n}\n' \
                'int C() { return B(); }\n'
    sources = {'#include "a.h"\nnamespace {\nint D() { return A(); }\n}\nint E() { return D(); }\n': None,
               "int D() { return A(); }\n": "b.cc:1:", "int D() { return getpid(); }\n": "b.cc:1:",
               "\nnamespace {\nconstexpr int kUnused = 1;\n}\n": "b.cc:3:"}
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        flags = clang_syntax.clang_words([{"command": f"c++ -Wall -std=c++23 -I{folder} -c a.cc"}])
        (folder / "a.h").write_text("#pragma once\nint A();\n")
        (folder / "a.cc").write_text(neighbour)
        for text, location in sources.items():
            (folder / "b.cc").write_text(text)
            errors = clang_syntax.check(flags, [folder / "a.cc", folder / "b.cc"])
            if (errors is not None) if location is None else location not in (errors or ""):
                return False
    return True


def check_ports():
    """No port is returned twice, even though none is bound. Random choice would cause dozens of repeats."""
    ports = [first + offset for first in [free_ports(3) for _ in range(500)] for offset in range(3)]
    return len(set(ports)) == len(ports)


def check_unknown_stage():
    """./test.sh rejects an unknown stage and lists the valid ones."""
    result = subprocess.run([sys.executable, str(TEST_FOLDER / "stages.py"), "unti"], capture_output=True,
                            text=True, check=False)
    return result.returncode != 0 and "unti" in result.stderr and "unit" in result.stderr


def check_suites():
    """Every stage is in exactly one suite, and only the core suite runs without the extended packages."""
    def packages(*args):
        return subprocess.run([sys.executable, str(TEST_FOLDER / "stages.py"), "--packages", *args],
                              capture_output=True, text=True, check=True).stdout.strip()
    in_suites = [name for names in stages.SUITES.values() for name in names]
    return (in_suites == [stage.name for stage in stages.stages()]
            and [packages(), packages("unit"), packages("core", "asan")] == ["test", "test", "all"])


def check_built_targets():
    """Stages of the core suite build only their own programs, and anything else builds everything."""
    def targets(*names):
        return stages.chosen_stages(names)[0].commands[-1].args[4:]
    return (targets("sim") == ["tests_sim"] and targets("build") == targets("unit", "install") == []
            and targets(*stages.SUITES["core"]) == ["tests_lint", "tests_unit", "tests_sim", "tests_e2e"])


def check_bare_path():
    """The PATH has the commands of a minimal Debian and the core suite, and none of the other suites."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(bare_path.create(pathlib.Path(name, "bin")))
        commands = {path.name for path in folder.iterdir()}
        return ({"sh", "ip", "ss", "unshare", "c++", "as", "ctest", "python3"} <= commands
                and not {"zsh", "fish", "clang++-22", "curl", "java"} & commands
                and (folder / "awk").resolve().name == "mawk")


def main():
    """Runs all cases except the one that needs Clang, which the `clang` stage runs with --clang."""
    if "--clang" in sys.argv:
        return 0 if check_clang() else "FAILED: the Clang check of combined sources"
    report = Report(quiet=True)
    for case in CASES:
        mismatch = check_case(*case)
        report.expect("counting", not mismatch, mismatch)
    for text, good in (("unit 3 # three\n\n# comment\n", True), ("unti 3\n", False), ("unit\n", False),
                       ("unit x\n", False), ("unit -1\n", False)):
        report.expect(f"minimums {text!r}", check_expected(text, good))
    for function in (check_minimum_count, check_reasons, check_ports, check_build_times, check_united_sources,
                     check_unknown_stage, check_bare_path, check_suites, check_built_targets):
        report.expect(function.__name__, function(), f"expected: {function.__doc__}")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
