# SPDX-License-Identifier: Apache-2.0
"""A client of the console's API that checks every exchange against the OpenAPI file."""

import http.client
import json
import pathlib
import re
import urllib.parse

import jsonschema
import yaml

from harness import until

ROOT = pathlib.Path(__file__).resolve().parents[2]
SPECIFICATION = yaml.safe_load((ROOT / "tools/console/web/openapi.yaml").read_text())
OPERATIONS = {
    (method.upper(), path): operation
    for path, item in SPECIFICATION["paths"].items()
    for method, operation in item.items()
    if method != "parameters"
}
# The operations that have succeeded in this process.
succeeded = set()


def resolved(node):
    for name in node.get("$ref", "#").split("/")[1:]:
        node = (SPECIFICATION if name == "components" else node)[name]
    return node


def documented_parameters(operation):
    """Returns the names of the parameters in the query or the body."""
    body = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    return {resolved(one)["name"] for one in operation.get("parameters", [])} | set(
        body.get("properties", [])
    )


def validate(value, described):
    schema = resolved(described)["content"]["application/json"]["schema"]
    try:
        jsonschema.Draft202012Validator({**schema, "components": SPECIFICATION["components"]}).validate(value)
    except jsonschema.ValidationError as error:
        raise AssertionError(f"openapi.yaml disagrees: {error.message[:600]} at {error.json_path}") from None


def path_of(*segments):
    return "".join("/" + urllib.parse.quote(str(segment), safe="") for segment in segments)


class Api:
    def __init__(self, url, tls=None):
        self.address, self.tls, self.cookie = url.split("://")[1], tls, ""

    def raw(self, method, target, body=None, headers=()):
        """Returns the response, with its body as `data`."""
        connection = (
            http.client.HTTPSConnection(self.address, timeout=40, context=self.tls)
            if self.tls
            else http.client.HTTPConnection(self.address, timeout=40)
        )
        try:
            connection.request(method, target, body, {"Cookie": self.cookie, **dict(headers)})
            response = connection.getresponse()
            response.data = response.read()
            return response
        finally:
            connection.close()

    def call(self, method, path, status=200, /, **parameters):
        """Returns the body of the response, which must have this status."""
        target, body = "/api/v1" + path, None
        if method in ("POST", "PUT"):
            body = json.dumps(parameters)
        else:
            target += "?" + urllib.parse.urlencode(parameters)
        response = self.raw(method, target, body, {"Content-Type": "application/json"})
        assert response.status == status, f"{method} {target}: {response.status} {response.data[:600]}"
        self.cookie = response.getheader("Set-Cookie", self.cookie).split(";")[0]
        key = next(
            key
            for key in OPERATIONS
            if key[0] == method and re.fullmatch(re.sub(r"{\w+}", "[^/]+", key[1]), path)
        )
        value, responses = json.loads(response.data), OPERATIONS[key]["responses"]
        validate(value, responses.get(str(status), responses["default"]))
        if status < 300:
            succeeded.add(key)
            if body:
                validate(parameters, OPERATIONS[key]["requestBody"])
        return value

    def get(self, path, status=200, /, **parameters):
        return self.call("GET", path, status, **parameters)

    def await_job(self, job):
        def final_state():
            return (state := self.get(f"/jobs/{job}"))["state"] != "running" and state

        return until(final_state, what=f"job {job} has ended")
