# SPDX-License-Identifier: Apache-2.0
"""dedup.window: clients retry sends that were stored, because a proxy turns the responses into errors."""

import os
import socket
import socketserver
import threading

from harness import check, servers, until, wire

SEND_CODES = (10, 310, 320)
SYSTEM_ERROR = 1
COUNT = 3


class ResponseSpoiler(socketserver.ThreadingTCPServer):
    """Forwards requests to a broker, and reports the first attempt of each send as failed."""

    daemon_threads = True

    def __init__(self, broker_port):
        super().__init__(('127.0.0.1', 0), SpoilerConnection)
        self.broker_port, self.seen_bodies, self.withheld_ids = broker_port, set(), []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class SpoilerConnection(socketserver.BaseRequestHandler):
    def handle(self):
        self.spoiled = set()
        with socket.create_connection(('127.0.0.1', self.server.broker_port)) as broker:
            threading.Thread(target=pump, args=(broker, self.request, self.on_response), daemon=True).start()
            pump(self.request, broker, self.on_request)

    def on_request(self, frame):
        if frame.code in SEND_CODES and frame.body not in self.server.seen_bodies:
            self.server.seen_bodies.add(frame.body)
            self.spoiled.add(frame.opaque)
        return frame.raw

    def on_response(self, frame):
        if not frame.is_response or frame.opaque not in self.spoiled:
            return frame.raw
        self.server.withheld_ids.append(frame.ext['msgId'])
        return wire.encode(SYSTEM_ERROR, {}, flag=1, opaque=frame.opaque)[0]


def pump(source, sink, rewrite):
    rest = b''
    try:
        while chunk := source.recv(65536):
            frames, rest = wire.split_frames(rest + chunk)
            sink.sendall(b''.join(rewrite(wire.Frame(raw)) for raw in frames))
    except OSError:
        pass  # One side has closed its connection.


def dedup(context, report):
    clients = ('java-5.5.0', 'go', 'sdk')
    context.begin_peers(*clients)
    pair = servers.Servers('ours', context.build, context.peer_directory, os.path.join(context.work, 'dedup'))
    proxy = ResponseSpoiler(pair.broker_port)
    pair.conf['advertisedPort'] = proxy.server_address[1]
    try:
        pair.start()
        for client in clients:
            for mode, window in (('sync', 0), ('sync', 60), ('batch', 60)):
                title = 'dedup.window=%d: %s retries %s sends' % (window, client, mode)
                # The Go client gives the messages of a batch no ids.
                recognized = window > 0 and (client, mode) != ('go', 'batch')
                report.case(title, retry, context.peer(client), pair, proxy, mode, window, recognized)
    finally:
        pair.kill()
        proxy.shutdown()
        proxy.server_close()


def retry(peer, pair, proxy, mode, window, recognized):
    topic = 'Dedup%d' % len(proxy.seen_bodies)
    with wire.Connection(pair.broker) as broker, wire.Connection(pair.namesrv) as namesrv:
        created = wire.create_topic(broker, topic, 2, attributes='+dedup.window=%d' % window)
        check(created.code == 0, 'cannot create the topic', created)
        until(lambda: namesrv.call(105, {'topic': topic}).code == 0, 30, 'the topic has a route')
        proxy.withheld_ids.clear()
        events = peer.run('send', namesrv=pair.namesrv, group=topic, topic=topic, mode=mode, count=COUNT,
                          prefix=topic)
        reported = [event['offsetMsgId'] for event in events if 'offsetMsgId' in event]
        check(reported and (reported == proxy.withheld_ids) == recognized, 'wrong results', events)

        def stored():
            return sum(len(wire.read_queue(broker, topic, 'checker', queue)) for queue in range(2))

        expected = COUNT if recognized else 2 * COUNT
        until(lambda: stored() == expected, 10, '%d messages are stored' % expected)
