# SPDX-License-Identifier: Apache-2.0
"""A TCP proxy that forwards bytes unchanged and records every remoting frame."""

import socket
import threading

from harness import wire

TO_SERVER, TO_CLIENT = 'to_server', 'to_client'


class RecordedFrame:
    """A recorded frame with its proxy, connection and direction."""

    def __init__(self, proxy, connection, direction, frame):
        self.proxy, self.connection, self.direction, self.frame = proxy, connection, direction, frame


class Proxy:
    """Listens on `listen` (a host and port) and connects each client to `target`."""

    def __init__(self, name, listen, target):
        self.name, self._target = name, target
        self.recorded, self._lock, self._count = [], threading.Lock(), 0
        self._server = socket.create_server(listen)
        self.address = '%s:%d' % self._server.getsockname()[:2]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                client, _ = self._server.accept()
            except OSError:
                return
            try:
                server = socket.create_connection(self._target, 5)
                server.settimeout(None)
            except OSError:
                client.close()
                continue
            self._count += 1
            for source, sink, direction in ((client, server, TO_SERVER), (server, client, TO_CLIENT)):
                threading.Thread(
                    target=self._pump, args=(source, sink, direction, self._count), daemon=True
                ).start()

    def _pump(self, source, sink, direction, connection):
        rest = b''
        try:
            while True:
                chunk = source.recv(65536)
                if not chunk:
                    break
                # Record before forwarding, so that a response never precedes its request in the list.
                frames, rest = wire.split_frames(rest + chunk)
                with self._lock:
                    for raw in frames:
                        self.recorded.append(RecordedFrame(self, connection, direction, wire.Frame(raw)))
                sink.sendall(chunk)
        except OSError:
            pass
        for end in (source, sink):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def find(self, direction, accepts):
        """Returns the first matching request and its response (None if one-way), or None if there is no
        match.
        """
        with self._lock:
            recorded = list(self.recorded)
        for at, item in enumerate(recorded):
            if item.direction != direction or item.frame.is_response or not accepts(item.frame):
                continue
            for later in recorded[at + 1 :]:
                if (
                    later.connection == item.connection
                    and later.direction != direction
                    and later.frame.is_response
                    and later.frame.opaque == item.frame.opaque
                ):
                    return item.frame, later.frame
            if item.frame.flag & 2:
                return item.frame, None
        return None

    def close(self):
        self._server.close()
