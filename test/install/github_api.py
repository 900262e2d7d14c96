# SPDX-License-Identifier: Apache-2.0
"""A model of the part of GitHub's API that `gh release` uses, for one repository with one tag."""

import contextlib
import http.server
import json
import threading
import urllib.parse


class GitHub:
    """`variables` makes gh use this server. Requests fail while `rejects(method, path, body)` is true."""

    def __init__(self, repository, tag, token):
        self.releases, self.files, self.rejects = [], {}, lambda *_: False
        self._path, self._tag = f"/repos/{repository}/releases", tag
        self._url = "http://api.github.localhost" + self._path
        github = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def respond(self):
                url = urllib.parse.urlsplit(self.path)
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                if self.headers["Authorization"] != f"token {token}":
                    status, reply = 401, {}
                elif github.rejects(self.command, url.path, body):
                    status, reply = 500, {}
                else:
                    status, reply = github.handle(self.command, url, body)
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.end_headers()
                with contextlib.suppress(ConnectionError):  # gh does not read every response's body.
                    self.wfile.write(json.dumps(reply).encode())

            do_GET = do_POST = do_PATCH = do_DELETE = respond

            def log_message(self, *_):
                pass

        self._server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        # gh uses plain HTTP only for this host, and accepts no port for it.
        self.variables = {"GH_HOST": "github.localhost",
                          "HTTP_PROXY": f"http://127.0.0.1:{self._server.server_port}"}

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def create(self, fields):
        url = f"{self._url}/1"
        self.releases.append({"id": 1, "url": url, "upload_url": url + "/assets{?name}", **fields})

    def handle(self, method, url, body):
        """Returns the status and the JSON value of the response."""
        assets = [{"name": name, "url": f"{self._url}/assets/{name}"} for name in list(self.files)]
        releases = [release | {"assets": assets} for release in self.releases]
        match method, url.path.removeprefix(self._path).split("/")[1:]:
            case "POST", ["graphql"] if b"ref(" in body:
                return 200, {"data": {"repository": {"ref": {"id": "tag"}}}}
            case "POST", ["graphql"]:
                found = {"databaseId": 1, "isDraft": releases[0]["draft"]} if releases else None
                return 200, {"data": {"repository": {"release": found}}}
            case "GET", []:
                return 200, [{"tag_name": "v0.0.1", "draft": False, "assets": []}, *releases]
            case "GET", ["1"] if releases:
                return 200, releases[0]
            case "GET", ["tags", self._tag] if releases and not releases[0]["draft"]:
                return 200, releases[0]
            case "POST", []:
                self.create(json.loads(body))
                return 201, self.releases[-1]
            case "PATCH", ["1"]:
                # GitHub detaches a draft from its tag unless the request repeats the tag.
                self.releases[0] |= {"tag_name": "untagged"} | json.loads(body)
                return 200, self.releases[0]
            case "POST", ["1", "assets"]:
                name, = urllib.parse.parse_qs(url.query)["name"]
                if name in self.files:
                    return 422, {}
                self.files[name] = body
                return 201, {}
            case "DELETE", ["assets", name]:
                del self.files[name]
                return 204, {}
        return 404, {}
