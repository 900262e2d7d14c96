#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Builds the manual and the SDK's API reference as a searchable site in build/site.

    docs/build_site.py
    python3 -m http.server --directory build/site --bind 127.0.0.1     then open http://127.0.0.1:8000

It installs MkDocs and Doxygen from Debian if they are missing. A broken link or a Doxygen warning fails the
build. The navigation follows docs/README.md.
"""

import argparse
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
SITE = ROOT / "build" / "site"
WORK = ROOT / "build" / "site-source"
INSTALL = ". cmake/deps.sh && orbitmq_install_packages docs"
LINK = re.compile(r"\[([^]]*)\]\((?!\w+:|#)([^)#\s]+)(#[^)\s]*)?\)")
LANGUAGES = {".cc": "cpp", ".h": "cpp", ".py": "python", ".sh": "sh", ".conf": "ini"}
# `format` is a Python object, which JSON cannot express. The theme draws these blocks in the browser.
EXTENSIONS = """
markdown_extensions:
  - toc: {permalink: true, slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}}
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ""}
"""


def to_doxygen(header):
    """Turns a header's ordinary comments into Doxygen's, so that the headers need no markup."""
    lines = header.split("\n")
    for number, line in enumerate(lines):
        code, slashes, comment = line.partition("//")
        if slashes and not comment.startswith((" SPDX", " NOLINT", " namespace")) and not code.count('"') % 2:
            if not comment.startswith("    "):  # Indented text is a code sample.
                comment = re.sub(r"`[^`]*`|([<>%#@\\&])", lambda m: "\\" + m[1] if m[1] else m[0], comment)
            lines[number] = code + ("///<" if code.strip() else "///") + comment
    return "\n".join(lines)


def stage_page(page, staged):
    """Copies a page and whatever it links to. A linked source file or directory becomes a page too."""
    if page in staged:
        return
    staged.add(page)
    copy = WORK / "pages" / page.relative_to(ROOT)
    copy.parent.mkdir(parents=True, exist_ok=True)
    if page.suffix == ".png":
        copy.write_bytes(page.read_bytes())
        return

    def follow(link):
        target = (page.parent / link[2]).resolve()
        if not target.exists():
            return link[0]  # Not a link but code, or a broken link that MkDocs reports.
        if target.suffix in (".md", ".svg", ".png"):
            stage_page(target, staged)
            return link[0]
        wrapper = WORK / "pages" / "source" / f"{target.relative_to(ROOT)}.md"
        wrapper.parent.mkdir(parents=True, exist_ok=True)
        body = "\n".join(sorted(os.listdir(target))) if target.is_dir() else target.read_text()
        language = LANGUAGES.get(target.suffix, "")
        wrapper.write_text(f"# {target.relative_to(ROOT)}\n\n````{language}\n{body}\n````\n")
        return f"[{link[1]}]({os.path.relpath(wrapper, copy.parent)})"

    copy.write_text(LINK.sub(follow, page.read_text()))


def navigation():
    """One section for each heading of the index, with the pages that the index lists under it."""
    nav = [{"Home": "README.md"}, {"Contents": "docs/README.md"}]
    for section in (ROOT / "docs" / "README.md").read_text().split("\n## ")[1:]:
        entries = [LINK.match(line, 2) for line in section.split("\n") if line.startswith("- [")]
        pages = [{entry[1]: os.path.normpath("docs/" + entry[2])} for entry in entries]
        if pages:
            nav.append({section.split("\n")[0]: pages})
    return nav + [{"C++ API reference": "api/index.html"}]


def run_doxygen():
    settings = {
        "PROJECT_NAME": '"OrbitMQ C++ SDK"',
        "INPUT": "client/include common/include",
        "STRIP_FROM_PATH": "client/include common/include",
        "STRIP_FROM_INC_PATH": "client/include common/include",
        "INPUT_FILTER": f'"{shlex.quote(sys.executable)} docs/build_site.py --filter"',
        "OUTPUT_DIRECTORY": f'"{WORK / "pages"}"',
        "HTML_OUTPUT": "api",
        "PREDEFINED": "ORBITMQ_EXPORT=",
        "EXCLUDE_SYMBOLS": "internal detail orbitmq::client",
        **dict.fromkeys(("RECURSIVE", "EXTRACT_ALL", "MACRO_EXPANSION", "JAVADOC_AUTOBRIEF", "QUIET",
                         "GENERATE_TREEVIEW", "WARN_AS_ERROR"), "YES"),
        **dict.fromkeys(("GENERATE_LATEX", "HAVE_DOT", "SORT_MEMBER_DOCS"), "NO"),
    }
    config = "".join(f"{key} = {value}\n" for key, value in settings.items())
    subprocess.run(["doxygen", "-"], input=config, text=True, cwd=ROOT, check=True)
    # Doxygen's own start page would be empty.
    shutil.copy(WORK / "pages/api/namespaceorbitmq.html", WORK / "pages/api/index.html")


def run_mkdocs():
    settings = {"site_name": "OrbitMQ", "docs_dir": "pages", "site_dir": str(SITE), "nav": navigation(),
                "theme": {"name": "material", "font": False, "features": ["search.highlight"]},
                "extra_css": ["site.css"]}
    # By default the theme breaks option names in the middle.
    (WORK / "pages/site.css").write_text(
        ".md-grid { max-width: 76rem; } .md-typeset td code { word-break: normal; }\n")
    config = WORK / "mkdocs.yml"
    lines = [f"{key}: {json.dumps(value)}" for key, value in settings.items()]
    config.write_text("\n".join(lines) + EXTENSIONS)
    subprocess.run(["mkdocs", "build", "--strict", "--config-file", config], check=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--filter", metavar="HEADER", type=pathlib.Path, help=argparse.SUPPRESS)
    if header := parser.parse_args().filter:
        sys.stdout.write(to_doxygen(header.read_text()))
        return 0
    try:
        subprocess.run(["bash", "-c", INSTALL], cwd=ROOT, check=True)
        shutil.rmtree(WORK, ignore_errors=True)
        stage_page(ROOT / "README.md", set())
        run_doxygen()
        run_mkdocs()
    except subprocess.CalledProcessError as error:
        sys.exit(f"error: {error.cmd[0]} failed; see its output above")
    print(f"The site is in {SITE}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
