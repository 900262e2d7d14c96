#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the checkers of new_code.py find planted faults, and none in the repository."""

import json
import pathlib
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

import new_code
from harness import Report

CXX_FAULTS = """#include <coroutine>
#include <string>
#include <string_view>
#include <utility>
struct Task {
  struct promise_type {
    Task get_return_object();
    std::suspend_never initial_suspend();
    std::suspend_never final_suspend() noexcept;
    void return_void();
    void unhandled_exception();
  };
};
inline size_t Faults(std::string text) {
  [&text]() -> Task { co_return text.clear(); }();
  std::string_view view;
  view = std::string("temporary");
  const char* pointer = std::string("temporary").c_str();
  const std::string other = std::move(text);
  return text.size();
}
"""
CXX_CHECKS = ("use-after-move", "dangling-handle", "dangling-gsl", "capturing-lambda-coroutines")
UNTYPED_PYTHON = "def twice(number):\n    return 2 * number\n"
UNTYPED_JAVASCRIPT = "export function twice(number) { return 2 * number; }\n"
# The checker, a file, its text, and what the findings must mention.
FAULTS = (
    ("clang-tidy", "test/built.cc", "#ifdef PLANTED\n" + CXX_FAULTS + "#endif\n", CXX_CHECKS),
    ("clang-tidy", "example/alone.cc", CXX_FAULTS, CXX_CHECKS),
    ("clang-tidy", "common/unused.h", CXX_FAULTS, CXX_CHECKS),
    ("ruff", "test/a_test.py", "import os\n", ["F401"]),
    ("ruff", "test/script", "#!/usr/bin/env python3\ndef f(a=[]):\n    return a\n", ["B006"]),
    ("ESLint", "test/a.js", "console.log(window);\n", ["no-undef"]),
    ("ESLint", "tools/console/web/a.js", "const unused = 1;\n", ["no-unused-vars"]),
    ("mypy", "bench/a.py", UNTYPED_PYTHON, ["no-untyped-def"]),
    ("mypy", "bench/script", "#!/usr/bin/env python3\ncount: int = 'one'\n", ["assignment"]),
    ("tsc", "tools/console/web/a.js", UNTYPED_JAVASCRIPT, ["TS7006"]),
    ("tsc", "tools/console/web/a.js", "setTimeout(() => {}).unref();\n", ["TS2339"]),
    ("tsc", "example/a.js", "/** @type {number} */\nexport const count = 'one';\n", ["TS2322"]),
)


def failures(new, older=(), only=None):
    """Returns the findings by checker, in a tree that has no Git history and these files."""
    older = dict(older)
    with tempfile.TemporaryDirectory() as name:
        root = pathlib.Path(name).resolve()
        unit = "build/release/test_united/1_built.cc"
        commands = [{"file": f"{root}/{unit}", "command": f"c++ -I{root} -DPLANTED '-DORBITMQ_DIR=\"x\"'"}]
        files = {**new, **older, new_code.OLDER_FILES: "\n".join(older),
                 unit: '#include "../../../test/built.cc"\n', new_code.COMPILE_COMMANDS: json.dumps(commands)}
        for path, text in files.items():
            if text is not None:
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(text)
        return {checker: text for checker, text in new_code.check(root, only) if text}


def fault_is_found_only_in_a_new_file(checker, path, text, expected):
    found = failures({path: text})
    assert list(found) == [checker] and all(word in found[checker] for word in (path, *expected)), found
    assert not (found := failures({}, {path: text})), found


def tests_need_no_types():
    assert not (found := failures({"test/a.py": UNTYPED_PYTHON, "test/a.js": UNTYPED_JAVASCRIPT})), found


def new_source_may_use_older_files():
    older = {"common/old.h": CXX_FAULTS, "bench/old.py": "import os\n" + UNTYPED_PYTHON,
             "tools/console/web/old.js": UNTYPED_JAVASCRIPT}
    new = {"common/a.cc": '#include "common/old.h"\n',
           "bench/a.py": "import old\n\n\ndef four() -> int:\n    return old.twice(2)\n",
           "tools/console/web/a.js": "import {twice} from './old.js';\ndocument.title = twice(2);\n",
           "example/a.js": "const fs = require('node:fs');\nfs.writeSync(1, process.version);\n"}
    assert not (found := failures(new, older)), found


def headers_get_the_macros_of_targets_and_do_not_clash():
    header = "struct Options { const char* folder = ORBITMQ_DIR; };\n"
    assert not (found := failures({"bench/a.h": header, "example/a.h": header})), found


def types_are_checked_across_new_files():
    found = failures({
        "bench/a.py": "import b\n\nb.show('one')\n",
        "bench/b.py": "def show(count: int) -> None:\n    print(count)\n",
        "example/a.js": "import {show} from './b.js';\nshow('one');\n",
        "example/b.js": "/** @param {number} count */\nexport function show(count) { return count; }\n"},
        only=["bench/b.py", "example/b.js"])
    assert "arg-type" in found.pop("mypy") and "TS2345" in found.pop("tsc") and not found, found


def only_changed_files_are_linted():
    found = failures({"test/a.py": "import os\n", "test/b.py": "import os\n"}, only=["test/b.py"])
    assert "test/b.py" in found["ruff"] and "test/a.py" not in found["ruff"], found


def moved_file_is_reported():
    found = failures({"bench/there.py": UNTYPED_PYTHON}, {"bench/here.py": None})
    assert "bench/here.py is gone" in found.pop(new_code.OLDER_FILES) and not found, found


def repository_is_clean():
    found = [f"{checker}:\n{text}" for checker, text in new_code.check(new_code.ROOT) if text]
    assert not found, "\n".join(found)


def main():
    report = Report()
    for fault in FAULTS:
        report.case(f"{fault[0]} finds a fault in {fault[1]}", fault_is_found_only_in_a_new_file, *fault)
    for case in (tests_need_no_types, new_source_may_use_older_files, types_are_checked_across_new_files,
                 headers_get_the_macros_of_targets_and_do_not_clash, only_changed_files_are_linted,
                 moved_file_is_reported, repository_is_clean):
        report.case(case.__name__, case)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
