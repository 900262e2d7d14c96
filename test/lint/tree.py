# SPDX-License-Identifier: Apache-2.0
"""The files that the lint rules check: those of the repository, or synthetic ones in the self-tests."""

import fnmatch
import os
import pathlib
import subprocess

import cxx_text

MODULES = ("common", "remoting", "store", "namesrv", "broker", "client", "tools", "bench", "example", "test")
PRODUCT_MODULES = MODULES[:7]
CODE_ENDINGS = (".h", ".cc", ".py", ".sh", ".java", ".go", ".cmake", ".js", ".css")


def matches(path, patterns):
    """Whether the path matches one of the shell patterns."""
    return any(fnmatch.fnmatchcase(path, pattern) for pattern in patterns)


def is_cxx(path):
    """Whether the path is a C++ file of the project."""
    return path.endswith((".h", ".cc")) and path.split("/", 1)[0] in MODULES


def is_code(path):
    """Whether the limits for source code apply to the path."""
    return path.endswith(CODE_ENDINGS) or path.rsplit("/", 1)[-1] in ("CMakeLists.txt", "run")


class Layering:
    """The tables of layering.table."""

    def __init__(self, text):
        self.sections = {name: {} for name in
                         ("modules", "folders", "features", "files", "libraries", "packages", "seams",
                          "namesrv-readers")}
        section = None
        for number, raw in enumerate(text.splitlines(), 1):
            line = raw.split("#", 1)[0].strip()
            if not line:
                continue
            if line.startswith("["):
                section = line.strip("[]")
                if section not in self.sections:
                    raise ValueError(f"layering.table:{number}: unknown section {section}")
                continue
            key, _, values = line.partition(":")
            self.sections[section][key.strip()] = values.split()

    def reachable(self, folder):
        """Returns the folders that `folder` may include. It is among them only if it is part of a cycle."""
        found, pending = set(), list(self.sections["folders"].get(folder, []))
        while pending:
            other = pending.pop()
            if other not in found:
                found.add(other)
                pending += self.sections["folders"].get(other, [])
        return found

    def is_seam(self, path):
        """Whether the file may call the operating system."""
        return matches(path, self.sections["seams"])


class Tree:
    """Maps paths to their text, and caches results that several rules need."""

    def __init__(self, files, layering, wire_names=()):
        self.files = files
        self.layering = layering
        self.wire_names = set(wire_names)
        self._code = {}
        self.public_headers = {}
        for path in files:
            for module in ("common", "client"):
                prefix = f"{module}/include/"
                if path.startswith(prefix):
                    self.public_headers[path[len(prefix):]] = path
            # The headers of librocketmq are included with or without their directory.
            if path.startswith(("client/c/include/rocketmq/", "client/cpp/include/rocketmq/")):
                self.public_headers[path.partition("/include/")[2]] = path
                self.public_headers[path.rpartition("/")[2]] = path

    def code(self, path):
        """The text of a C++ file without comments and literals."""
        if path not in self._code:
            self._code[path] = cxx_text.strip(self.files[path])
        return self._code[path]

    def cxx(self):
        """All C++ files."""
        return [path for path in self.files if is_cxx(path)]

    def resolve(self, include):
        """Returns the path that a quoted include refers to, or None."""
        if include in self.files:
            return include
        return self.public_headers.get(include)


def read_list(path):
    """Returns the non-empty lines of a list file, without comments."""
    lines = (line.split("#", 1)[0].strip() for line in path.read_text().splitlines())
    return [line for line in lines if line]


def read_tree(root, lint_folder):
    """Reads every text file that is tracked, or untracked but not ignored."""
    listing = subprocess.run(["git", "-C", str(root), "ls-files", "-co", "--exclude-standard", "-z"],
                             capture_output=True, check=False)
    if listing.returncode == 0:
        paths = [name for name in listing.stdout.decode().split("\0") if name]
    else:  # A source archive without git.
        paths = []
        for folder, folders, names in os.walk(root):
            folders[:] = [name for name in folders if name not in (".git", "build", "data")]
            paths += [os.path.relpath(os.path.join(folder, name), root) for name in names]
    files = {}
    for path in sorted(paths):
        try:
            # Documents link to screenshots, so the rules must know that they exist.
            files[path] = "" if path.endswith(".png") else (root / path).read_text(encoding="utf-8")
        except (UnicodeDecodeError, FileNotFoundError, IsADirectoryError):
            continue  # A binary file, or a deletion that is not yet committed.
    lint_folder = pathlib.Path(lint_folder)
    return Tree(files, Layering((lint_folder / "layering.table").read_text()),
                read_list(lint_folder / "wire_names.txt"))
