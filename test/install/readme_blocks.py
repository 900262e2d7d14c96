#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the code blocks of README.md and of the getting-started pages, as a reader would.

usage: readme_blocks.py WORD...   runs the blocks; the WORDs are a command prefix that enters a machine with
                                  the project at the same path (see bare_debian.sh)
       readme_blocks.py           only checks that every block has an action

Each section starts in the project directory, and a change to PATH lasts for all later blocks. An `sh` block
is run. Any other block that follows a line ending in "`NAME`:" is saved as that file. Diagrams are ignored.
An HTML comment above a block selects another action:

    <!-- test: online -->                 needs the network; later blocks run in a network namespace, where
                                          the default ports are free
    <!-- test: serves after "TEXT" -->    is ready after printing TEXT, and runs until the end of the page
    <!-- test: Enter after "TEXT" -->     exits when Enter is pressed after it has printed TEXT
    <!-- test: not run, REASON -->

A block without an action fails the test. The last line is `N passed, N failed`.
"""

import collections
import ctypes
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Process, Report

PROJECT = pathlib.Path(__file__).resolve().parent.parent.parent
# The installation page comes last because it ends by uninstalling.
PAGES = ("README.md", "docs/getting-started/first-application.md", "docs/getting-started/local-cluster.md",
         "docs/getting-started/install.md")
# Long enough to compile everything on a slow machine.
BLOCK_SECONDS = 40 * 60
LINES_SHOWN = 40
DONE = "The terminal is in "
MARK = re.compile(r'<!-- test: (?:(online)|(serves|Enter) after "(.+)"|(not run), .+) -->')
SAMPLE_PAGE = """
## One
<!-- test: serves after "ready" -->
```sh
run it
```
Put this into `a.txt`:

```
text
```
## Two
```java
no action
```
<!-- test: somehow -->
```sh
false
```
"""

# `action` is sh, file, online, serves, Enter, not run, or None. `argument` is the TEXT or NAME.
Block = collections.namedtuple("Block", "line section action argument text")


def blocks_of(text):
    """Every fenced code block."""
    section, before = "", ""
    lines = iter(enumerate(text.splitlines(), 1))
    for number, line in lines:
        if line.startswith("## "):
            section = line[3:]
        if line.startswith("```"):
            body = []
            while not (inner := next(lines)[1]).startswith("```"):
                body.append(inner)
            action = argument = None
            if before.startswith("<!-- test:"):
                if mark := MARK.fullmatch(before):
                    action, argument = mark[1] or mark[2] or mark[4], mark[3]
            elif line == "```sh":
                action = "sh"
            elif line == "```mermaid":
                action = "not run"
            elif file := re.search(r"`([^`]+)`:$", before):
                action, argument = "file", file[1]
            yield Block(number, section, action, argument, "\n".join(body) + "\n")
            before = ""
        elif line.strip():
            before = line.strip()


class Reader:
    """Executes blocks in order, and tracks the working directory, PATH and the running servers."""

    def __init__(self, words):
        self.words = words
        self.section = None
        self.folder = PROJECT
        self.path = None
        self.online = True
        self.servers = []

    def start(self, text):
        """Runs the lines of a block in a shell, and stops at the first one that fails."""
        script = "".join(f"{line}\n[ $? = 0 ] || exit 1\n" for line in text.splitlines())
        if self.path:
            script = f"PATH={shlex.quote(self.path)}\n{script}"
        # Line-buffer the output, as on a terminal.
        return Process(*self.words, "stdbuf", "-oL", "bash", "-c",
                       f"cd '{self.folder}'\n{script}echo \"{DONE}$PWD with PATH=$PATH\"")

    def follow(self, block):
        """Executes one block. Raises AssertionError if it fails."""
        check_known(block)
        if block.section != self.section:
            self.section, self.folder = block.section, PROJECT
        if self.online and block.action != "online":
            self.online = False
            own_network()
        process = self.start("cat" + f" >'{block.argument}'" if block.action == "file" else block.text)
        try:
            if block.action == "file":
                process.stdin.write(block.text)
                process.stdin.close()
            elif block.argument:
                process.wait_for(re.escape(block.argument), BLOCK_SECONDS)
            if block.action == "serves":
                self.servers.append(process)
                return
            if block.action == "Enter":
                process.stdin.write("\n")
                process.stdin.flush()
            self.folder, self.path = process.wait_for(f"^{DONE}(.*) with PATH=(.*)", BLOCK_SECONDS).groups()
        finally:
            print("\n".join("    " + line for line in process.lines[-LINES_SHOWN:]))
            if process not in self.servers:
                process.kill()

    def stop_servers(self):
        """Shuts down the servers that a page has started, and waits for their exit."""
        self.folder = PROJECT
        servers, self.servers = self.servers, []
        for server in servers:
            shell = server.pid
            for child in pathlib.Path(f"/proc/{shell}/task/{shell}/children").read_text().split():
                os.kill(int(child), signal.SIGTERM)
            server.wait_for(DONE)


def own_network():
    """Moves this process and its future children to a network namespace with only loopback."""
    new_network = 0x40000000
    libc = ctypes.CDLL(None, use_errno=True)
    assert libc.unshare(new_network) == 0, "no network namespace; this needs root"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def check_classification():
    """The parser assigns the right actions, and detects blocks that have none."""
    found = [(block.line, block.section, block.action, block.argument) for block in blocks_of(SAMPLE_PAGE)]
    expected = [(4, "One", "serves", "ready"), (9, "One", "file", "a.txt"), (13, "Two", None, None),
                (17, "Two", None, None)]
    assert found == expected, found


def check_known(block):
    """The block has an action."""
    assert block.action, "this block has no action; see the top of test/install/readme_blocks.py"


def main():
    words = sys.argv[1:]
    report = Report()
    report.case("blocks are classified", check_classification)
    reader = Reader(words)
    for page in PAGES:
        blocks = [block for block in blocks_of((PROJECT / page).read_text()) if block.action != "not run"]
        assert blocks, f"{page} has no code blocks"
        for block in blocks:
            name = f"{page}:{block.line}, {block.section}: {block.text.splitlines()[0]}"
            print(f"--- {name}", flush=True)  # A block can run for many minutes.
            report.case(name, reader.follow if words else check_known, block)
        if reader.servers:
            report.case(f"{page}: the servers shut down gracefully", reader.stop_servers)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
