# SPDX-License-Identifier: Apache-2.0
"""An S3 server in memory that behaves as a provider's documentation says. It does not verify signatures."""

import base64
import dataclasses
import hashlib
import http.server
import re
import threading
import urllib.parse
from xml.sax.saxutils import escape


@dataclasses.dataclass(frozen=True)
class Profile:
    ignores_range_past_end: bool = False
    refuses_path_style: bool = False
    needs_checksum: bool = False


AMAZON_WITH_OBJECT_LOCK = Profile(needs_checksum=True)
OSS = Profile(ignores_range_past_end=True, refuses_path_style=True)
BUCKET = "orders"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # Sends the head and a small body together.

    def log_message(self, *_):
        pass

    def reply(self, status, body=b"", headers=()):
        self.send_response(status)
        for name, value in (*headers, ("Content-Length", len(body))):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def fail(self, status, code, message):
        self.reply(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode())

    def handle_expect_100(self):
        super().handle_expect_100()
        self.wfile.flush()
        return True

    def serve(self):
        bucket, url = self.server, urllib.parse.urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        key = urllib.parse.unquote(url.path)[1:]
        if not self.headers["Host"].startswith(BUCKET + "."):
            if bucket.profile.refuses_path_style:
                return self.fail(403, "SecondLevelDomainForbidden", "Use a virtual-hosted address.")
            key = key.partition("/")[2]
        if error := bucket.fault(self.command, key):
            return self.fail(*error)
        if self.command == "PUT":
            return self.put(key, body)
        if self.command == "DELETE":
            bucket.objects.pop(key, None)
            return self.reply(204)
        return self.get(key) if key else self.list_objects(dict(urllib.parse.parse_qsl(url.query)))

    do_GET = do_PUT = do_DELETE = serve  # noqa: N815

    def put(self, key, body):
        digest = self.headers.get("Content-MD5")
        if digest is None and self.server.profile.needs_checksum:
            return self.fail(400, "InvalidRequest", "Object Lock needs a checksum.")
        if digest not in (None, base64.b64encode(hashlib.md5(body).digest()).decode()):
            return self.fail(400, "BadDigest", "The checksum does not match.")
        self.server.objects[key] = body
        return self.reply(200)

    def get(self, key):
        content = self.server.objects.get(key)
        if content is None:
            return self.fail(404, "NoSuchKey", "There is no such key.")
        first, last = map(int, re.findall(r"\d+", self.headers["Range"]))
        if last >= len(content) and self.server.profile.ignores_range_past_end:
            return self.reply(200, content)
        if first >= len(content):
            return self.fail(416, "InvalidRange", "The range starts beyond the object.")
        part = content[first : last + 1]
        served = f"bytes {first}-{first + len(part) - 1}/{len(content)}"
        return self.reply(206, part, [("Content-Range", served)])

    def list_objects(self, query):
        entries = "".join(
            f"<Contents><Key>{escape(key)}</Key><Size>{len(content)}</Size></Contents>"
            for key, content in sorted(self.server.objects.copy().items())
            if key.startswith(query.get("prefix", "")) and key > query.get("start-after", ""))
        page = f"<ListBucketResult><IsTruncated>false</IsTruncated>{entries}</ListBucketResult>"
        self.reply(200, page.encode())


class StandIn(http.server.ThreadingHTTPServer):
    """`fault(method, key)` can return the status, code and message with which a request fails."""

    request_queue_size = 64

    def __init__(self, profile):
        super().__init__(("127.0.0.1", 0), Handler)
        self.profile, self.objects, self.fault = profile, {}, lambda *_: None
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def address(self, prefix, addressing="host"):
        """libcurl resolves every name below localhost to the loopback address."""
        return f"s3://{BUCKET}/{prefix}?endpoint=http://localhost:{self.server_port}&addressing={addressing}"

    def keys(self, prefix):
        return [key for key in self.objects.copy() if key.startswith(prefix)]
