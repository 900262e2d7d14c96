# SPDX-License-Identifier: Apache-2.0
"""Puts a broker into the states that both the API's and the browser's tests look at."""

import contextlib
import json
import threading
import time

from harness import wire

GET_RUNNING_INFO = 307
POP_MESSAGE = 200050
UPDATE_CONSUMER_OFFSET = 15


def send_all(broker, requests):
    with wire.Connection(broker) as connection:
        for reply in connection.pipeline(requests):
            assert reply.code == 0, reply
        wire.await_dispatch(connection)


def send_numbered(broker, topic, numbers):
    send_all(broker, (wire.send_request(topic, b"number-%d." % number, {}) for number in numbers))


def send_timers(broker, topic, ids, due_ms):
    send_all(broker, (wire.send_request(topic, b"x", {"UNIQ_KEY": one, "TIMER_DELIVER_MS": str(due_ms)})
                      for one in ids))


def open_transactions(broker, topic, ids):
    send_all(broker, (wire.send_request(topic, b"x", {"UNIQ_KEY": one, "TRAN_MSG": "true", "PGROUP": "P"},
                                        sysFlag=4) for one in ids))


def commit(broker, group, topic, offset):
    with wire.Connection(broker) as connection:
        header = {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset}
        assert connection.call(UPDATE_CONSUMER_OFFSET, header).code == 0


def pop(broker, group, topic, count):
    header = {"consumerGroup": group, "topic": topic, "queueId": -1, "maxMsgNums": count, "initMode": 0,
              "invisibleTime": 600_000, "pollTime": 0, "bornTime": int(time.time() * 1000)}
    with wire.Connection(broker) as connection:
        reply = connection.call(POP_MESSAGE, header)
        assert len(wire.parse_records(reply.body)[0]) == count, reply


def exceed_send_quota(broker, topic):
    with wire.Connection(broker) as connection:
        replies = list(connection.pipeline([wire.send_request(topic, b"x", {})] * 20))
        assert any("[QUOTA]" in (reply.remark or "") for reply in replies), replies


@contextlib.contextmanager
def member(broker, group, queue, model="CLUSTERING", **state):
    """A push consumer that owns `queue`, and has been in a call with its first held message for 90 s."""
    topic = queue["topic"]
    call = {"messageQueue": queue, "msgId": "THE-ID", "offset": state["cachedMsgMinOffset"],
            "runningMs": 90_000}
    properties = {"PROP_CONSUME_TYPE": "CONSUME_PASSIVELY", "messageModel": model}
    report = json.dumps({"properties": properties, "longestCall": call, "mqTable": "TABLE"})
    report = report.replace('"TABLE"', f"{{{json.dumps(queue)}:{json.dumps(state)}}}").encode()
    code, ext, heartbeat = wire.heartbeat_request("member", [group], topic)
    stopped = threading.Event()

    def answer():
        while not stopped.is_set():
            with contextlib.suppress(TimeoutError):
                request = connection.read(0.1)
                if request.code == GET_RUNNING_INFO:
                    connection.write(wire.encode(0, body=report, flag=1, opaque=request.opaque)[0])

    with wire.Connection(broker) as connection:
        assert connection.call(code, ext, heartbeat.replace(b"CLUSTERING", model.encode())).code == 0
        thread = threading.Thread(target=answer)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()
