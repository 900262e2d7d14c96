# SPDX-License-Identifier: Apache-2.0
"""A stub broker that responds to admin queries, and accepts or rejects role changes as a test directs."""

import json
import socketserver
import threading

from harness import wire

UPDATE_CONFIG, GET_CONFIG, GET_RUNTIME, REGISTER, GET_HA_STATUS = 25, 26, 28, 103, 907
SYSTEM_ERROR = 1


class StubBroker:
    """One member of a replica group, registered with a NameServer until it is closed."""

    def __init__(self, namesrv, name, broker_id, role):
        self.name, self.id, self.role = name, broker_id, role
        self.log_end = 1000
        self.is_orbitmq = True  # If false, it reports no OrbitMQ metrics, like an Apache broker.
        self.rejections = []  # The error remarks for the next role change requests.
        self.reasons = []  # The reason codes of those errors.
        self.remark = None  # The remark to return when a role change succeeds.
        self.requests = []  # The bodies of the role change requests received.
        stub = self

        class Handler(socketserver.BaseRequestHandler):
            def handle(self):
                rest = b""
                while piece := self.request.recv(65536):
                    frames, rest = wire.split_frames(rest + piece)
                    for raw in frames:
                        self.request.sendall(stub.respond(wire.Frame(raw)))

        self.server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.address = "127.0.0.1:%d" % self.server.server_address[1]
        self.connection = wire.Connection(namesrv)
        self.register()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()
        self.server.shutdown()
        self.server.server_close()

    def register(self):
        body = {"topicConfigSerializeWrapper": {"topicConfigTable": {},
                                                "dataVersion": {"timestamp": 1, "counter": 1}},
                "filterServerList": []}
        reply = self.connection.call(REGISTER, {
            "brokerName": self.name, "brokerAddr": self.address, "clusterName": "DefaultCluster",
            "haServerAddr": self.address, "brokerId": self.id}, json.dumps(body).encode())
        assert reply.code == 0, reply.remark

    def respond(self, request):
        code, remark, body, reason = 0, None, b"", None
        if request.code == UPDATE_CONFIG:
            remark = self.change(request.body.decode())
            code = SYSTEM_ERROR if remark else 0
            reason = self.reasons.pop(0) if remark and self.reasons else None
            remark = remark or self.remark
        elif request.code == GET_CONFIG:
            body = f"brokerName={self.name}\nbrokerRole={self.role}\nbrokerId={self.id}\n".encode()
        elif request.code == GET_RUNTIME:
            table = {"brokerVersionDesc": "V5_5_0"}
            if self.is_orbitmq:
                table["haRole"] = "slave" if self.role == "SLAVE" else "master"
            body = json.dumps({"table": table}).encode()
        elif request.code == GET_HA_STATUS:
            body = json.dumps(self.ha_status()).encode()
        return encode_reply(request.opaque, code, remark, body, reason)

    def ha_status(self):
        if self.role == "SLAVE":
            return {"master": False, "haClientRuntimeInfo": {"activated": True, "maxOffset": self.log_end}}
        return {"master": True, "masterCommitLogMaxOffset": self.log_end}

    def change(self, body):
        """Applies a role change; returns the error remark, or None on success."""
        self.requests.append(body)
        if self.rejections:
            return self.rejections.pop(0)
        settings = dict(line.split("=", 1) for line in body.splitlines())
        self.role, self.id = settings.get("brokerRole", self.role), int(settings.get("brokerId", self.id))
        self.register()
        return None


def encode_reply(opaque, code, remark, body, reason):
    """Encodes a response. wire.encode only handles requests, which have no remark."""
    fields = {"code": code, "flag": 1, "language": "JAVA", "opaque": opaque, "version": 513}
    if remark:
        fields["remark"] = remark
    if reason:
        fields["extFields"] = {"orbitmqReason": reason}
    header = json.dumps(fields).encode()
    return (4 + len(header) + len(body)).to_bytes(4, "big") + len(header).to_bytes(4, "big") + header + body
