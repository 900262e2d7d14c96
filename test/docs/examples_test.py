#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Keeps the excerpts in the user manual identical to the programs in example/, which the tests run.

Each `c` or `cpp` block must occur in an example that its page links to. Each example must be linked from some
page and have at most 80 lines. A page that links to a program in example/grpc must quote all of it, except
for the opening comment. Each `java`, `properties` or `xml` block of a page that links to a file in
example/spring must occur in a file that it links to. The last line is `N passed, N failed`.
"""

import pathlib
import re
import sys
import textwrap

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report

PROJECT = pathlib.Path(__file__).resolve().parent.parent.parent
SECTIONS = ("concepts", "features", "operating", "sdk")
LINES_MAX = 80
EXAMPLES = {"a.cc": "int main() {\n  Send();\n  Wait();\n}\n"}
PAGE = "[a](../../example/a.cc)\n```cpp\nSend();\nWait();\n```\n"
# Mistakes that the check must find: page, examples, part of the error.
FIXTURES = [
    (PAGE.replace("Wait", "Wade"), EXAMPLES, "in no example"),
    (PAGE, EXAMPLES | {"b.cc": ""}, "no page links to b.cc"),
    (PAGE, {"a.cc": EXAMPLES["a.cc"] + "\n" * LINES_MAX}, "lines, at most"),
]


def find_errors(pages, examples, languages="c|cpp"):
    """Both `pages` and `examples` map a file name to its text."""
    linked = set()
    for page, text in pages.items():
        names = re.findall(r"\(\.\./\.\./example/([^)]+)\)", text)
        linked.update(names)
        for _, block in re.findall(rf"^( *)```(?:{languages})\n(.*?)^\1```$", text, re.M | re.S):
            lines = textwrap.dedent(block).splitlines()
            pattern = "\n".join(" *" + re.escape(line.strip()) for line in lines)
            excerpt = re.compile(f"^{pattern}$", re.M)
            if not any(excerpt.search(examples.get(name, "")) for name in names):
                yield f"{page}: this block is in no example that the page links to:\n{block}"
    for name, text in examples.items():
        if name not in linked:
            yield f"no page links to {name}"
        if (length := text.count("\n")) > LINES_MAX:
            yield f"{name}: {length} lines, at most {LINES_MAX}"


def find_grpc_errors(pages):
    for example in sorted((PROJECT / "example" / "grpc").glob("*.*")):
        program = "".join(example.read_text("utf-8").splitlines(keepends=True)[2:])
        linking = [page for page in pages if f"example/grpc/{example.name})" in page.read_text("utf-8")]
        if not linking:
            yield f"no page links to {example.name}"
        for page in linking:
            if program not in page.read_text("utf-8"):
                yield f"{page.relative_to(PROJECT)}: the program differs from {example.name}"


def find_spring_errors(pages):
    root = PROJECT / "example"
    sources = [root / "spring/pom.xml", *(root / "spring/src").rglob("*.*")]
    return find_errors({page: text for page, text in pages.items() if "example/spring/" in text},
                       {str(path.relative_to(root)): path.read_text("utf-8") for path in sources},
                       "java|properties|xml")


def main():
    report = Report(quiet=True)
    for text, examples, expected in FIXTURES:
        errors = list(find_errors({"page": text}, examples))
        report.expect(f"one error with '{expected}'", len(errors) == 1 and expected in errors[0], errors)
    pages = {path.relative_to(PROJECT): path.read_text("utf-8")
             for section in SECTIONS for path in (PROJECT / "docs" / section).glob("*.md")}
    examples = {path.name: path.read_text("utf-8") for path in (PROJECT / "example").glob("*.c*")}
    errors = list(find_errors(pages, examples))
    guides = list((PROJECT / "docs/getting-started").glob("*.md"))
    guide_pages = {path.relative_to(PROJECT): path.read_text("utf-8") for path in guides}
    errors += find_spring_errors(pages | guide_pages)
    errors += find_grpc_errors(guides)
    report.expect("the excerpts match the examples", not errors, "\n".join(errors))
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
