# SPDX-License-Identifier: Apache-2.0
"""Timer messages from the official clients: all three timer properties, recalls and rejections."""

from harness import check, until, wire
from interop import peers
from interop.suite_cluster import route
from interop.timer_messages import SLOT_MS, now_ms, read

JAVA = 'java-5.5.0'
CLIENTS = (JAVA, 'go')
TOPIC, COUNT = 'Timers', 2
AFTER_MS = 2000
YEAR_S = 365 * 86400


def timers(context, report):
    context.begin_peers(*CLIENTS)
    Timers(context).run(report)


class Timers:
    def __init__(self, context):
        self.context, self.pair = context, context.servers()
        self.due, self.ids, self.handles = {}, {}, {}  # By key.

    def run(self, report):
        def case(title, function, *arguments):
            return report.case('timers, ' + title, function, *arguments)

        if not case('create the topic', self._create_topic):
            return
        case(JAVA + ' recalls one of two messages', self._recall_one)
        for name in CLIENTS:
            case(name + ' sends with each of the three properties', self._send_all, name)
            case(name + ': a time in the past is delivered immediately', self._past, name)
            case(name + ': a time one year ahead is rejected', self._too_far, name)
        case('all but the recalled one arrive, none early', self._arrive)
        for name in CLIENTS:
            case(name + ' consumes them', self._consume, name)
        case(JAVA + ': a recall after delivery is rejected', self._too_late)

    def _create_topic(self):
        with wire.Connection(self.pair.broker) as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'cannot create the topic')
        until(lambda: route(self.pair.namesrv, TOPIC), 20, 'the topic has a route')

    def _run(self, name, command, **values):
        where = {'namesrv': self.pair.namesrv, 'group': 'Timers-' + name.replace('.', '-'), 'topic': TOPIC}
        return self.context.peer(name).run(command, **where, **values)

    def _send(self, name, prefix, due, **when):
        """Sends timer messages that must not arrive before `due`. Returns their keys."""
        events = self._run(name, 'send', prefix='%s-%s' % (name, prefix), count=COUNT, **when)
        sent = {event['key']: event for event in events if event['event'] == 'sent'}
        check(
            [event['status'] for event in sent.values()] == ['SEND_OK'] * COUNT,
            'not all messages were sent',
            events,
        )
        for key, event in sent.items():
            self.due[key], self.ids[key], self.handles[key] = due, event['msgId'], event.get('recall')
        return list(sent)

    def _send_all(self, name):
        self._send(name, 'seconds', now_ms() + AFTER_MS, after_s=AFTER_MS // 1000)
        self._send(name, 'millis', now_ms() + AFTER_MS, after_ms=AFTER_MS)
        due = now_ms() + AFTER_MS
        self._send(name, 'point', due, at_ms=due)

    def _past(self, name):
        keys = self._send(name, 'past', 0, at_ms=now_ms() - 60000)
        check(not any(self.handles[key] for key in keys), 'unexpected recall handle', self.handles)

    def _too_far(self, name):
        expect_rejected(
            lambda: self._send(name, 'far', 0, after_s=YEAR_S), 'CODE: 13', 'timer message illegal'
        )

    def _recall_one(self):
        """Retries with a longer delay if the machine is too slow for the recall."""
        for after_ms in (4000, 12000, 36000):
            due = now_ms() + after_ms
            key = self._send(JAVA, 'recall%d' % after_ms, due, after_ms=after_ms)[0]
            try:
                events = self._run(JAVA, 'recall', handle=self.handles[key])
            except peers.PeerError:
                if now_ms() < due - SLOT_MS:
                    raise
                continue
            check(events[0]['msgId'] == self.ids.pop(key), 'the recall returned the wrong message id', events)
            return
        check(False, 'every recall was too late')

    def _arrive(self):
        def keys():
            return sorted(record['properties']['KEYS'] for record in read(self.pair.broker, TOPIC))

        until(lambda: keys() == sorted(self.ids), 60, lambda: '%s are %s' % (keys(), sorted(self.ids)))
        for record in read(self.pair.broker, TOPIC):
            early = self.due[record['properties']['KEYS']] - record['storeTimestamp']
            check(early <= 0, '%d ms early' % early, record)

    def _consume(self, name):
        events = self._run(name, 'consume', expect=len(self.ids), timeout_ms=50000)
        received = [event for event in events if event['event'] == 'received']
        check(
            {event['key']: event['msgId'] for event in received} == self.ids,
            'wrong messages',
            received,
            self.ids,
        )
        for event in received:
            check(event['crc'] == peers.crc(peers.body_of(event['key'])), 'wrong body', event)

    def _too_late(self):
        handle = self.handles[JAVA + '-seconds-0']
        expect_rejected(lambda: self._run(JAVA, 'recall', handle=handle), 'recall failed, timestamp invalid')


def expect_rejected(action, *words):
    try:
        action()
    except peers.PeerError as error:
        reason = str(error).split('--- last lines')[0]
        check(all(word in reason for word in words), 'wrong error message', reason)
    else:
        check(False, 'the request was not rejected')
