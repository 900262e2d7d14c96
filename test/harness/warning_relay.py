# SPDX-License-Identifier: Apache-2.0
"""Makes an OrbitMQ broker answer sends like an Apache SYNC_MASTER without a slave."""

import contextlib
import socket
import threading

from . import wire

SLAVE_NOT_AVAILABLE = 11


def with_warning(raw: bytes) -> bytes:
    """Changes the code of a successful send's response, and leaves other frames alone."""
    frame = wire.Frame(raw)
    if frame.code != 0 or not {"msgId", "queueOffset"} <= frame.ext.keys():
        return raw
    return wire.encode(SLAVE_NOT_AVAILABLE, frame.ext, flag=frame.flag, opaque=frame.opaque)[0]


class WarningRelay:
    """Listens on `port`, which the broker must advertise, and relays to `target` once that is set."""

    def __init__(self, target: str = "") -> None:
        self.target = target
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                host, port = self.target.rsplit(":", 1)
                broker = socket.create_connection((host, int(port)))
                for ends in ((client, broker), (broker, client)):
                    threading.Thread(target=self._relay, args=ends, daemon=True).start()

    @staticmethod
    def _relay(source: socket.socket, sink: socket.socket) -> None:
        rest = b""
        with contextlib.suppress(OSError):
            while piece := source.recv(1 << 16):
                frames, rest = wire.split_frames(rest + piece)
                sink.sendall(b"".join(map(with_warning, frames)))
            sink.shutdown(socket.SHUT_WR)
