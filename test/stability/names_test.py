#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks options, command lines, exit codes and metrics against their baselines.

It reads the generated reference pages where they exist, because the unit stage compares those with the code.
"""

import re
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

import baseline

MAINS = {"mqbroker": "broker/main.cc", "mqnamesrv": "namesrv/main.cc",
         "mqcontroller": "namesrv/controller/main.cc", "mqstore": "tools/mqstore/main.cc"}


def find(pattern, path):
    return re.findall(pattern, (baseline.ROOT / path).read_text(), re.M)


def sections(page):
    """Yields each heading of a reference page with the table rows under it that start with code."""
    for heading, text in find(r"^##+ (.*)\n((?:(?!#).*\n)*)", f"docs/reference/{page}.md"):
        yield heading, [row.split(" | ") for row in re.findall(r"^\| (`.*) \|$", text, re.M)]


def option_facts(name, default, description):
    notes = re.search(r"<br>\*(.*)\.\*$", description)[1]
    yield f"{name} default={default}"
    if notes.endswith("; dynamic"):
        yield f"{name} is dynamic"
    values = notes.removesuffix("; dynamic")
    yield from (f"{name} accepts {value}" for value in values.removeprefix("Enum: ").split(", "))


def server_options():
    for page, scope in (("broker-configuration", "Broker"), ("server-configuration", None)):
        for heading, rows in sections(page):
            for key, default, description in rows:
                name = f"{scope or heading}: {key.strip('`')}"
                yield from option_facts(name, default.strip("`"), description)
    for heading, rows in sections("shared-limits"):
        for names, description, *_ in rows:
            limit, key, default = re.fullmatch(r"`(\w+)`<br>`(\w+)=(\d+)`", names).groups()
            yield f"{heading}: {key} sets the limit {limit}"
            yield from option_facts(f"{heading}: {key}", default, description)


def command_lines():
    for program, path in MAINS.items():
        for kind, name, default in find(r'^DEFINE_(\w+)\(\s*(\w+),\s*("[^"]*"|[^,]+)', path):
            yield f"{program} --{name.replace('_', '-')} <{kind}> default={default}"
    for heading, rows in sections("mqadmin"):
        if heading.startswith("Commands: "):
            continue
        command = "mqadmin" if heading == "Global options" else f"mqadmin {heading}"
        required, alternatives = [], []
        for usage, description in rows:
            short, name, value = re.fullmatch(r"`(?:(-\w+), )?(--[\w-]+)( .*)?`", usage).groups()
            yield f"{command} {name}" + (" VALUE" if value else "")
            if short:
                yield f"{command} {name} is also {short}"
            for choices in re.findall(r" Values: (\S+)\.", description):
                yield from (f"{command} {name} accepts {choice}" for choice in choices.split("\\|"))
            if description.endswith(" Required."):
                required.append(name)
            elif description.endswith("with this note is required."):
                alternatives.append(name)
        # One line for all, so that a new required option does not count as an addition.
        needs = " ".join([*sorted(required), "|".join(sorted(alternatives))]).strip()
        yield f"{command} requires {needs or 'no option'}"


def exit_codes():
    for program, path in (("servers and mqstore", "common/process/flags.h"),
                          ("mqadmin", "tools/mqadmin/driver.h"), ("mqstore", MAINS["mqstore"])):
        yield from (f"{program}: {code} {name}" for name, code in find(r"int kExit(\w+) = (\d+)", path))


def metrics():
    for _, rows in sections("metrics"):
        yield from (f"{name.strip('`')} {kind}" for name, kind, _ in rows)


if __name__ == "__main__":
    sys.exit(baseline.main([server_options, command_lines, exit_codes, metrics]))
