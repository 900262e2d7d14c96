# SPDX-License-Identifier: Apache-2.0
"""Switches the master of a single replica group while clients are sending. No client may see an error.

The Java and Go clients refresh their routes only every 30 s, and their send timeout is 3 s.
"""

from harness import check, until
from interop.suite_cluster import Cluster, create_topic, ends, route

TOPIC = 'Switched'
SWITCHES = 2
SENDERS = {'java-5.5.0': 'java', 'java-4.9.7': 'old', 'go': 'go', 'sdk': 'sdk'}
COUNT = 12000
FIRST, APART = 400, 3000  # The first switch comes after FIRST sends, the next one APART sends later.
TIMEOUT_MS = 3000
TIMEOUT_SECONDS = 120


def switch(context, report):
    Switch(context).run(report)


class Switch(Cluster):
    def run(self, report):
        try:
            self.namesrv.start_namesrv()
            self.namesrv.name_server.await_boot()
            self.context.begin_peers(*SENDERS)
            report.case(
                'the master switches under load and back: no send fails, no message is lost',
                self._switch_under_load,
            )
        finally:
            self.stop()

    def _switch_under_load(self):
        pair = [
            self.broker('ours', 'switched', number, brokerRole=role)
            for number, role in enumerate(('SYNC_MASTER', 'SLAVE'))
        ]
        create_topic(pair[0].broker, TOPIC)
        until(lambda: route(self.address, TOPIC), 20, 'the topic has a route')
        consumer = self.context.peer('java-5.5.0').begin(
            'consume', namesrv=self.address, group='SwitchedGroup', topic=TOPIC, timeout_ms=300000
        )
        jobs = {
            name: self.context.peer(name).begin(
                'send',
                namesrv=self.address,
                group='Switched-' + prefix,
                topic=TOPIC,
                count=COUNT,
                prefix=prefix,
                timeout_ms=TIMEOUT_MS,
            )
            for name, prefix in SENDERS.items()
        }
        try:
            busy = []  # The number of clients still sending at each switch.
            for at in range(SWITCHES):
                for job in jobs.values():
                    least = FIRST + at * APART
                    job.until(
                        lambda current: len(current.of('sent')) > least, TIMEOUT_SECONDS, 'messages'
                    )  # noqa: B023
                busy.append(sum(len(job.of('sent')) < COUNT for job in jobs.values()))
                self.switch_to(pair[(at + 1) % 2])
            check(
                busy[0] == len(jobs) and busy[-1] >= 2, 'too few clients were sending during a switch', busy
            )
            sent = set()
            for name, job in jobs.items():
                job.wait(TIMEOUT_SECONDS)
                keys = {event['key'] for event in job.of('sent')}
                check(len(keys) == COUNT, '%s: not every send succeeded' % name, len(keys))
                sent |= keys
            consumer.until(
                lambda current: len(keys_of(current)) == len(sent), TIMEOUT_SECONDS, 'every message'
            )
        finally:
            consumer.stop()
        until(lambda: ends(pair[0], TOPIC) == ends(pair[1], TOPIC), 30, 'both have the same queues')
        stored = sum(ends(pair[0], TOPIC))
        # A client retries a send that was waiting for the slave at the moment of the switch.
        check(stored - len(sent) <= 64 * SWITCHES, 'too many duplicates were stored', stored - len(sent))


def keys_of(job):
    return {event['key'] for event in job.of('received')}
