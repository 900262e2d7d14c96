# SPDX-License-Identifier: Apache-2.0
"""Popped messages that are in flight while a store changes hands."""

import base64
import collections

import lenient_json
import popping
import wire
from chains import APACHE, OURS, Chain
from popping import PATIENCE, ask
from reminders import BUSY, now_ms
from report import check, wait_until
from store_broker import StoreBroker

TOPIC, GROUP, COUNT = 'Jobs', 'Workers', 9
RETRY = '%%RETRY%%%s_%s' % (GROUP, TOPIC)
HOUR_MS = 3600000
# `header` is that of an ack.
Delivery = collections.namedtuple('Delivery', 'number retries header')


class PopChain(Chain):
    def steps(self):
        store = self.context.folder(self.name) + '/store'
        hands = (
            (OURS, 'hands out five messages, of which three are acknowledged', self._begin),
            (APACHE, 'repeats from the oldest open one, and leaves open ones of each kind', self._apache),
            (OURS, 'repeats only what expires, and takes the handles of the rest', self._take_over),
            (OURS, 'does not take them over once more', self._again),
        )
        for number, (kind, text, work) in enumerate(hands, 1):
            self.broker, who = StoreBroker(self.context, kind, store), '%s (%d) ' % (kind, number)
            self.step(who + 'starts', self.broker.start)
            self.step(who + text, work)
            self.step(who + 'is killed', self.broker.kill)

    def _begin(self):
        with self.broker.connect() as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'no topic')
            header = {'a': 'P', 'b': TOPIC, 'c': 'TBW102', 'd': 1, 'e': 0, 'f': 0, 'g': now_ms(), 'h': 0}
            for number in range(COUNT):
                check(connection.call(310, header, b'%d' % number).code == 0, 'not sent')
        wait_until(lambda: popping.end_of(self.broker.address, TOPIC) == COUNT, PATIENCE, 'all are readable')
        popping.set_mode(self.broker.address, TOPIC, GROUP, share=1)
        held = self._pop(range(5))
        self._ack(held[0], held[1], held[3])
        self._saved(TOPIC, 2)

    def _apache(self):
        self._check_mode(1)
        popping.set_mode(self.broker.address, TOPIC, GROUP, share=2)
        held = self._pop(range(2, COUNT))
        self._ack(held[2])
        self._ack_together(held[3], held[4])
        # Number 5 is in flight from the retry topic, and its first checkpoint is finished.
        expired = self._change(held[5], 2500)
        self.held = [self._pop([5])[5], held[6], self._change(held[7], HOUR_MS)]
        self._saved(TOPIC, COUNT)
        self._saved(RETRY, 1)
        revive = 'rmq_sys_REVIVE_LOG_DefaultCluster'
        self._saved(revive, 0, 'CID_RMQ_SYS_REVIVE_GROUP', expired.header['extraInfo'].split()[3])
        self.visible_ms = now_ms() + 5000
        self._change(held[8], 5000)

    def _take_over(self):
        self._check_mode(2)
        got = self._pop([8])
        check(now_ms() >= self.visible_ms, 'number 8 came early')
        check(got[8].retries == 1, 'another count of retries', got)
        self._saved(TOPIC, 6)
        self._change(self.held[0], 1)
        again = self._pop([5])[5]
        check(again.retries == 2, 'another count of retries', again)
        self._ack(*got.values(), again, self.held[1])
        self._saved(TOPIC, 7)

    def _again(self):
        check(not self._receive(32), 'a message came after its ack')
        self._ack(self.held[2])
        self._saved(TOPIC, COUNT)
        self._saved(RETRY, 3)

    def _check_mode(self, share):
        mode = lenient_json.loads(ask(self.broker.address, 402).body.decode())['messageRequestModeMap']
        wanted = {'consumerGroup': GROUP, 'mode': 'POP', 'popShareQueueNum': share, 'topic': TOPIC}
        check(mode == {TOPIC: {GROUP: wanted}}, 'other modes', mode)

    def _saved(self, topic, offset, group=GROUP, queue='0'):
        def holds(file):
            offsets = file['offsetTable'][topic + '@' + group]
            return {str(number): at for number, at in offsets.items()}[queue] == offset

        self.broker.saved('consumerOffset.json', holds)

    def _receive(self, most):
        where = {'consumerGroup': GROUP, 'topic': TOPIC, 'queueId': 0}
        header = {**where, 'maxMsgNums': most, 'invisibleTime': HOUR_MS, 'pollTime': 500, 'initMode': 0}
        header.update(bornTime=now_ms(), queueId=-1)
        reply = ask(self.broker.address, popping.POP, header, accepted=(0, *popping.NOTHING, *BUSY))
        deliveries = []
        for record in wire.parse_records(reply.body)[0]:
            offset, retried = record['queueOffset'], int(record['reconsumeTimes'] > 0)
            starts = dict(entry.rsplit(' ', 1) for entry in reply.ext['startOffsetInfo'].split(';'))
            handle = '%s %s %d dropin 0 %d' % (starts['%d 0' % retried], times_of(reply), retried, offset)
            ack = {**where, 'topic': RETRY if retried else TOPIC, 'offset': offset, 'extraInfo': handle}
            deliveries.append(Delivery(int(record['body']), record['reconsumeTimes'], ack))
        return deliveries

    def _pop(self, numbers):
        """The next deliveries, which must be those of these messages, by number."""
        got = []

        def complete():
            got.extend(self._receive(len(numbers) - len(got)))
            return len(got) >= len(numbers)

        wait_until(complete, PATIENCE, lambda: '%s come; there are %s' % (numbers, got))
        check(sorted(one.number for one in got) == list(numbers), 'other messages', got, numbers)
        return {one.number: one for one in got}

    def _ack(self, *deliveries):
        for delivery in deliveries:
            ask(self.broker.address, popping.ACK, delivery.header)

    def _ack_together(self, *deliveries):
        acks = []
        for delivery in deliveries:
            ack = dict(zip(('so', 'pt', 'it', 'rq'), map(int, delivery.header['extraInfo'].split()[:4])))
            bits = base64.b64encode(bytes([1 << delivery.header['offset'] - ack['so']])).decode()
            acks.append({**ack, 'c': GROUP, 't': TOPIC, 'r': '0', 'q': 0, 'b': bits})
        ask(self.broker.address, popping.ACK_BATCH, body={'brokerName': 'dropin', 'acks': acks})

    def _change(self, delivery, invisible_ms):
        header = delivery.header
        reply = ask(self.broker.address, popping.CHANGE, {**header, 'invisibleTime': invisible_ms})
        handle = ' '.join([str(header['offset']), times_of(reply), *header['extraInfo'].split()[4:]])
        return delivery._replace(header={**header, 'extraInfo': handle})


def times_of(reply):
    return '%(popTime)s %(invisibleTime)s %(reviveQid)s' % reply.ext
