# SPDX-License-Identifier: Apache-2.0
"""Uses the features that `e2e_client features` lacks, with raw requests, on topics that last a whole soak.

A probe sends messages before a round's faults, and returns the function that checks them afterwards. Both may
be repeated after an error, so each attempt has its own `token`, with which its bodies begin.
"""

import time

from harness import wire

PULL, POP, ACK = 11, 200050, 200051
GROUP = "probes"
COUNT = 12  # Messages per probe.
PRIORITIES = 4
SETUP = (f"updateSubGroup -g {GROUP}",
         *(f"updateTopic -t {topic} -r 1 -w 1" for topic in ("filtered", "inboxes", "limited", "reminders")),
         "updateTopic -t batches -r 1 -w 1 -a +queue.type=BatchCQ",
         f"updateTopic -t jobs -r {PRIORITIES} -w {PRIORITIES} -a +message.type=PRIORITY",
         "updateQuota -t limited --sendBytes 1kB")


def succeeded(reply):
    assert reply.code == 0, reply
    return reply


def send_all(master, topic, token, properties_of):
    """Returns the bodies, and the queue offset of the first."""
    bodies = [f"{token} {number}".encode() for number in range(COUNT)]
    replies = [succeeded(wire.send(master, topic, body, properties_of(number)))
               for number, body in enumerate(bodies)]
    return bodies, int(replies[0].ext["queueOffset"])


def pull(master, topic, offset, **subscription):
    reply = succeeded(master.call(PULL, wire.pull_header(topic, GROUP, 0, offset, **subscription)))
    return [record["body"] for record in wire.parse_records(reply.body)[0]]


def expect(found, bodies, token):
    found = [body for body in found if body.startswith(token.encode())]
    assert found == bodies, f"expected {bodies}, but found {found}"


def filters(master, token, _):
    bodies, offset = send_all(master, "filtered", token, lambda n: {"TAGS": f"t{n % 2}", "n": n, "t": token})

    def check(master):
        expect(pull(master, "filtered", offset, subscription=f"t1 || {token}"), bodies[1::2], token)
        condition = f"n >= 5 AND t = '{token}'"
        expect(pull(master, "filtered", offset, subscription=condition, expressionType="SQL92"),
               bodies[5:], token)

    return check


def batch_topic(master, token, _):
    bodies = [f"{token} {number}".encode() for number in range(COUNT)]
    batch = wire.batch((body, {}) for body in bodies)
    reply = succeeded(wire.send(master, "batches", batch, {"UNIQ_KEY": token}, batch="true"))

    def check(master):
        stored = pull(master, "batches", reply.ext["queueOffset"])[0]
        expect([message["body"] for message in wire.parse_batch(stored)], bodies, token)

    return check


def light_queues(master, token, _):
    """The queues are never deleted, so retention has to remove their files."""
    names = [f"%LMQ%{token}-{number}" for number in range(2)]
    bodies, _ = send_all(master, "inboxes", token, lambda n: {"INNER_MULTI_DISPATCH": names[n % 2]})

    def check(master):
        for number, name in enumerate(names):
            expect(pull(master, name, 0), bodies[number::2], token)

    return check


def priorities(master, token, _):
    missing = set(send_all(master, "jobs", token, lambda n: {"_SYS_MSG_PRIORITY_": n % PRIORITIES})[0])
    where, orders = {"consumerGroup": GROUP, "topic": "jobs"}, []

    def check(master):
        if missing:
            reply = succeeded(master.call(POP, {**where, "queueId": -1, "maxMsgNums": 32, "initMode": 0,
                                                "invisibleTime": 30000, "pollTime": 0, "bornTime": 0}))
            records = wire.parse_records(reply.body)[0]
            missing.difference_update(record["body"] for record in records)
            orders.append([int(record["body"].split()[1]) % PRIORITIES for record in records
                           if not record["reconsumeTimes"]])
            for record in records:
                acknowledge(master, where, reply, record)
        assert not missing, f"never popped: {missing}"
        assert all(order == sorted(order, reverse=True) for order in orders), f"popped priorities: {orders}"

    return check


def acknowledge(master, where, pop, record):
    queue, offset, retried = record["queueId"], record["queueOffset"], int(record["reconsumeTimes"] > 0)
    starts = dict(entry.rsplit(" ", 1) for entry in pop.ext["startOffsetInfo"].split(";"))
    start = starts[f"{retried} {queue}"]
    times = "{popTime} {invisibleTime} {reviveQid}".format(**pop.ext)
    topic = f"%RETRY%{where['consumerGroup']}_{where['topic']}" if retried else where["topic"]
    succeeded(master.call(ACK, {**where, "topic": topic, "queueId": queue, "offset": offset,
                                "extraInfo": f"{start} {times} {retried} broker {queue} {offset}"}))


def quota(master, token, _):
    """The first message uses the allowance of ten seconds."""
    body = token.encode().ljust(10_000)
    offset = succeeded(wire.send(master, "limited", body, {})).ext["queueOffset"]
    reply = wire.send(master, "limited", body, {})
    assert "[QUOTA]" in (reply.remark or ""), f"a send beyond the quota was not rejected: {reply}"
    return lambda master: expect(pull(master, "limited", offset), [body], token)


def trace(master, token, mqadmin):
    """Writes the record as a client would, because no test client enables tracing."""
    fields = f"Pub {time.time() * 1000:.0f} Region tracers traced {token} tag key 10.0.0.9:1 5 12 0 ID true"
    record = fields.replace(" ", "\x01") + "\x02"
    succeeded(wire.send(master, "RMQ_SYS_TRACE_TOPIC", record.encode(), {"KEYS": token}))

    def check(_):
        assert "tracers" in mqadmin(f"queryMsgTraceById -i {token}"), f"the trace of {token} is lost"

    return check


PROBES = (filters, batch_topic, light_queues, priorities, quota, trace)


class LongTimers:
    """The timer messages of one replica group that stay pending while retention deletes their segments."""

    DELAY = 300  # Seconds.

    def __init__(self):
        self.pending = {}  # Body to the time at which it is due.
        self.delivered_count = 0

    def send(self, master, token):
        succeeded(wire.send(master, "reminders", token.encode(), {"TIMER_DELAY_SEC": self.DELAY}))
        self.pending[token.encode()] = time.monotonic() + self.DELAY

    def check(self, master):
        for record in wire.read_queue(master, "reminders", GROUP):
            self.delivered_count += self.pending.pop(record["body"], None) is not None
        overdue = [body for body, due in self.pending.items() if due < time.monotonic()]
        assert not overdue, f"these timer messages were never delivered: {overdue}"
