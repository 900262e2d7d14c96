#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the console's OpenAPI file against its baseline.

test/console/api_test.py checks every route of the console against that file.
"""

import sys

import yaml

sys.path.insert(1, f"{sys.path[0]}/..")

import baseline

SPECIFICATION = yaml.safe_load((baseline.ROOT / "tools/console/web/openapi.yaml").read_text())


def resolved(node):
    if "$ref" not in node:
        return node
    *_, kind, name = node["$ref"].split("/")
    return SPECIFICATION["components"][kind][name]


def schema_facts(where, schema, is_input, note=""):
    """Schemas are expanded, because their names are not part of the API."""
    schema = resolved(schema)
    alternatives = [resolved(one) for one in schema.get("oneOf", [])]
    kind = schema.get("type") or [one["type"] for one in alternatives] or "any"
    bounds = "".join(f" {key}={schema[key]}" for key in ("default", "minimum", "maximum") if key in schema)
    yield f"{where}: {kind if isinstance(kind, str) else '|'.join(sorted(kind))}{bounds}{note}"
    yield from (f"{where} may be {value}" for value in schema.get("enum", []))
    required = schema.get("required", [])
    if is_input and "properties" in schema:
        # One line for all, so that a new required parameter does not count as an addition.
        yield f"{where} requires {' '.join(sorted(required)) or 'nothing'}"
    for name, member in schema.get("properties", {}).items():
        optional = "" if is_input or name in required else " (optional)"
        yield from schema_facts(f"{where}.{name}", member, is_input, optional)
    for key, step in (("items", "[]"), ("additionalProperties", ".*")):
        if isinstance(schema.get(key), dict):
            yield from schema_facts(where + step, schema[key], is_input)
    for one in alternatives:
        yield from schema_facts(where, one, is_input)


def content_facts(where, described, is_input):
    for media_type, content in resolved(described).get("content", {}).items():
        yield from schema_facts(where, content["schema"], is_input, f" as {media_type}")


def operation_facts(route, operation, shared_parameters):
    parameters = [resolved(one) for one in shared_parameters + operation.get("parameters", [])]
    url = {"type": "object", "properties": {one["name"]: one["schema"] for one in parameters},
           "required": [one["name"] for one in parameters if one.get("required")]}
    yield from schema_facts(f"{route} url", url, True)
    yield from content_facts(f"{route} body", operation.get("requestBody", {}), True)
    for status, response in operation["responses"].items():
        yield from content_facts("error" if status == "default" else f"{route} {status}", response, False)


def console_api():
    yield from (f"prefix {server['url']}" for server in SPECIFICATION["servers"])
    for path, item in SPECIFICATION["paths"].items():
        for method in item.keys() - {"parameters"}:
            yield from operation_facts(f"{method.upper()} {path}", item[method], item.get("parameters", []))


if __name__ == "__main__":
    sys.exit(baseline.main([console_api]))
