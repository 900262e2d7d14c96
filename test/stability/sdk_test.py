#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the declarations, type layouts and exported symbols of the client libraries against baselines."""

import functools
import re
import subprocess
import sys

from clang import cindex
from clang.cindex import AccessSpecifier, CursorKind

sys.path.insert(1, f"{sys.path[0]}/..")

import baseline

INCLUDES = [baseline.ROOT / module / "include" for module in ("common", "client", "client/c", "client/cpp")]
HEADERS = {str(path): path.relative_to(root) for root in INCLUDES for path in sorted(root.glob("*/*.h"))}
INTERNAL_NAMESPACES = ("client", "internal", "orbitmq_internal")
RECORDS = (CursorKind.STRUCT_DECL, CursorKind.CLASS_DECL)
TYPES = (*RECORDS, CursorKind.ENUM_DECL, CursorKind.CLASS_TEMPLATE,
         CursorKind.CLASS_TEMPLATE_PARTIAL_SPECIALIZATION)


def run(*words):
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout


@functools.cache
def parsed():
    source = "".join(f'#include "{name}"\n' for name in HEADERS.values())
    flags = ["-std=c++20", "-resource-dir", run("clang++-22", "-print-resource-dir").strip()]
    unit = cindex.TranslationUnit.from_source(
        "all.cc", flags + [f"-I{root}" for root in INCLUDES], [("all.cc", source)],
        cindex.TranslationUnit.PARSE_SKIP_FUNCTION_BODIES)
    errors = [str(one) for one in unit.diagnostics if one.severity >= cindex.Diagnostic.Error]
    assert not errors, errors
    return unit.cursor


@functools.cache
def contents(path):
    with open(path, "rb") as file:
        return file.read()


def text(cursor):
    """The declaration as written, because the way in which Clang prints types depends on its version."""
    source = contents(cursor.location.file.name)[cursor.extent.start.offset:cursor.extent.end.offset].decode()
    source = re.sub(r"//.*|\b(ORBITMQ_EXPORT|ROCKETMQ_(ABI|CLASS|C_LINKAGE))\b", "", source)
    return " ".join(source.split()).replace("( ", "(")


def declarations(parent, scope=()):
    """Yields the declarations that an application can use, each with the names of its enclosing scopes."""
    for cursor in parent.get_children():
        if str(cursor.location.file) not in HEADERS or not cursor.kind.is_declaration():
            continue
        if cursor.kind == CursorKind.NAMESPACE:
            if cursor.spelling not in INTERNAL_NAMESPACES:
                yield from declarations(cursor, (*scope, cursor.spelling))
        elif cursor.kind in (CursorKind.LINKAGE_SPEC, CursorKind.UNEXPOSED_DECL):  # extern "C"
            yield from declarations(cursor, scope)
        elif cursor.access_specifier == AccessSpecifier.PRIVATE or cursor.kind in (
                CursorKind.CXX_ACCESS_SPEC_DECL, CursorKind.TEMPLATE_TYPE_PARAMETER, CursorKind.PARM_DECL):
            continue
        elif cursor.kind not in TYPES:
            yield scope, cursor
        elif cursor.is_definition():
            yield scope, cursor
            is_plain_enum = cursor.kind == CursorKind.ENUM_DECL and not cursor.is_scoped_enum()
            yield from declarations(cursor, scope if is_plain_enum else (*scope, cursor.spelling))


def sdk_api(_):
    for path, name in HEADERS.items():
        yield f"#include <{name}>"
        yield from re.findall(r"^#define \w+", contents(path).decode(), re.M)
    for scope, cursor in declarations(parsed()):
        declaration = text(cursor)
        if cursor.kind in TYPES:
            # A new pure virtual method breaks every subclass, so it must change the line of its class.
            pure = sorted(one.spelling for one in cursor.get_children() if one.is_pure_virtual_method())
            declaration = declaration.split(" {")[0] + "".join(f", must override {name}" for name in pure)
        elif cursor.kind == CursorKind.TYPEDEF_DECL:
            declaration = re.sub(r"\{.*\} ", "", declaration)
        yield f"{'::'.join(scope) or 'global'}: {declaration}"


def sdk_abi(library_dir):
    for library in ("liborbitmq.so", "liborbitmq_testing.so", "librocketmq.so"):
        yield "soname " + re.search(r"soname: \[(.*)\]", run("readelf", "-d", library_dir / library))[1]
        # Weak symbols come and go with inlining, and an application has its own copies.
        symbols = re.findall(r" [TDBR] (\S+)", run("nm", "-D", "--defined-only", library_dir / library))
        # Only private constructors mention the namespace `client`.
        yield from (f"{library} exports {symbol}" for symbol in symbols if "NS_6client" not in symbol)
    for scope, cursor in declarations(parsed()):
        name = "::".join((*scope, cursor.spelling))
        if cursor.kind == CursorKind.ENUM_CONSTANT_DECL:
            yield f"{name} = {cursor.enum_value}"
        elif cursor.kind in RECORDS and cursor.type.get_size() > 0:  # A type in a template has no size.
            # One line for all, because a new member breaks the ABI even if it fits into padding.
            fields = [f"{one.spelling}@{one.get_field_offsetof() // 8}" for one in cursor.type.get_fields()]
            virtual = [f"{one.spelling}()" for one in cursor.get_children() if one.is_virtual_method()]
            yield " ".join([f"{name} has {cursor.type.get_size()} bytes:", *fields, *virtual])


if __name__ == "__main__":
    sys.exit(baseline.main([sdk_api, sdk_abi], "library_dir"))
