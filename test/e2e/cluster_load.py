# SPDX-License-Identifier: Apache-2.0
"""Runs producers and a consumer group against a cluster, and verifies what they observed."""

import pathlib
import signal

from harness import TIMEOUT, attempts, wire
from harness.sandbox import receive_all
from journals import QUEUES, Journals, Scan, assert_none, duplicated, lost, stop_senders

TOPIC = "faults"
RATE = 400  # Messages per second per sender; limited because this script reads them all.
# The arguments for `e2e_client journal`.
SENDERS = ({"first": 0, "window": 32, "rate": RATE}, {"first": 1_000_000_000, "window": 32, "rate": RATE},
           {"first": 2_000_000_000, "window": 1, "rate": RATE, "avoid": "yes"})


class Load:
    """Load on one topic on every master, until finish(). `masters` maps broker names to addresses."""

    def __init__(self, sandbox, namesrv, masters, senders=SENDERS, copies_per_attempt=1):
        self.sandbox = sandbox
        self.topic = TOPIC
        self.masters = masters
        self.queue_count = QUEUES * len(masters)
        for address in masters.values():
            create_topic(address)
        sandbox.await_route(namesrv, TOPIC, self.queue_count)
        paths = []
        self.senders = []
        for options in senders:
            paths.append(f"{sandbox.workdir}/journal{options['first']}")
            pathlib.Path(paths[-1]).touch()
            self.senders.append(sandbox.client("journal", namesrv=namesrv, topic=TOPIC, file=paths[-1],
                                               **options))
        self.receiver = sandbox.client("receive", namesrv=namesrv, topic=TOPIC, group="readers",
                                       journal="yes")
        self.journals = Journals(paths, copies_per_attempt)
        self.scan = Scan(TOPIC)

    def await_progress(self):
        """Waits until every sender has acknowledgements for messages sent from now on."""
        for sender in self.senders:
            sender.skip_lines()
        for sender in self.senders:
            for _ in range(2):  # The first line may count earlier sends.
                sender.wait_for("^progress", 2 * TIMEOUT)

    def await_no_success(self, broker, remark):
        """Waits until `broker` fails a send with this remark. The senders would hide it by retrying."""
        with wire.Connection(self.masters[broker]) as connection:
            self._await(lambda: remark in (wire.send(connection, "probe", b"x", {}).remark or ""),
                        f"{broker} never failed a send with '{remark}'")

    def await_failure(self):
        """Waits until another send fails."""
        self.journals.catch_up()
        before = self.journals.failures.total()
        self._await(lambda: self.journals.failures.total() > before, "no send ever failed")

    def await_acks(self, broker):
        """Waits until `broker` acknowledges another send with status OK."""
        self.journals.catch_up()
        begin = len(self.journals.fresh)
        self._await(lambda: any(position[0] == broker for _, position in self.journals.fresh[begin:]),
                    f"nothing was acknowledged by {broker}")

    def _await(self, condition, message):
        for _ in attempts(3 * TIMEOUT, 0.05):
            self.journals.catch_up()
            if condition():
                return
        raise AssertionError(message)

    def verify(self):
        """Checks that acknowledged messages are stored and stored ones were sent. All masters must be up."""
        # Pause the senders: they would send faster than this script can read.
        for sender in self.senders:
            sender.signal(signal.SIGSTOP)
        try:
            self.compare()
        finally:
            for sender in self.senders:
                sender.signal(signal.SIGCONT)

    def compare(self):
        """Like verify(), but without pausing the senders, which must be slower than this script."""
        self.journals.catch_up()
        acked, self.journals.fresh = self.journals.fresh, []
        self._scan_until_found(acked + self.journals.degraded)
        self.journals.catch_up()
        found, self.scan.fresh = self.scan.fresh, []
        assert_none(duplicated(found, self.journals, self.scan))

    def _scan_until_found(self, acked):
        """A message becomes visible in its queue shortly after the acknowledgement."""
        for _ in attempts(TIMEOUT, 0.1):
            self.scan.update(self.masters)
            if not any(lost(acked, self.scan)):
                break
        assert_none(lost(acked, self.scan))

    def finish(self):
        """Stops the senders, and checks that every acknowledged message is stored and was consumed."""
        stop_senders(self.senders, self.journals)
        self.scan = Scan(TOPIC)  # From the start of the queues.
        self._scan_until_found([*self.journals.acked.items(), *self.journals.degraded])
        assert_none(duplicated(self.scan.found, self.journals, self.scan))
        receive_all(self.receiver, self.journals.acked, 3 * TIMEOUT)
        by_broker = {broker: sum(position[0] == broker for position in self.journals.acked.values())
                     for broker in self.masters}
        print(f"        {len(self.journals.acked)} acknowledged {by_broker}, all stored and consumed; failed "
              f"attempts: {dict(self.journals.failures)}", flush=True)


def create_topic(address):
    """Creates the load's topic on one broker."""
    with wire.Connection(address) as connection:
        reply = wire.create_topic(connection, TOPIC, QUEUES)
    assert reply.code == 0, f"cannot create the topic on {address}: {reply.remark}"
