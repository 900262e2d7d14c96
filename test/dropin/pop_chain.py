# SPDX-License-Identifier: Apache-2.0
"""Popped messages that are in flight during a store handover."""

import base64
import collections

from dropin.chains import APACHE, ORBITMQ, Chain
from dropin.store_broker import StoreBroker
from golden import lenient_json
from harness import check, until, wire
from interop import popping
from interop.popping import TIMEOUT_SECONDS, call
from interop.timer_messages import BUSY, now_ms

TOPIC, GROUP, COUNT = 'Jobs', 'Workers', 9
RETRY = '%%RETRY%%%s_%s' % (GROUP, TOPIC)
HOUR_MS = 3600000
# `header` is the request header that acknowledges the delivery.
Delivery = collections.namedtuple('Delivery', 'number retries header')


class PopChain(Chain):
    def steps(self):
        store = self.context.directory(self.name) + '/store'
        stages = (
            (ORBITMQ, 'delivers five messages, of which three are acknowledged', self._begin),
            (APACHE, 'redelivers from the oldest unacked message, and leaves some in flight', self._apache),
            (
                ORBITMQ,
                'redelivers only expired messages, and accepts the old receipt handles',
                self._take_over,
            ),
            (ORBITMQ, 'does not recover the same messages a second time', self._restart),
        )
        for number, (kind, text, work) in enumerate(stages, 1):
            self.broker, prefix = StoreBroker(self.context, kind, store), '%s (%d) ' % (kind, number)
            self.step(prefix + 'starts', self.broker.start)
            self.step(prefix + text, work)
            self.step(prefix + 'is killed', self.broker.kill)

    def _begin(self):
        with self.broker.connect() as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'cannot create the topic')
            header = {'a': 'P', 'b': TOPIC, 'c': 'TBW102', 'd': 1, 'e': 0, 'f': 0, 'g': now_ms(), 'h': 0}
            for number in range(COUNT):
                check(connection.call(310, header, b'%d' % number).code == 0, 'a send failed')
        until(
            lambda: popping.end_of(self.broker.address, TOPIC) == COUNT,
            TIMEOUT_SECONDS,
            'all messages are readable',
        )
        popping.set_mode(self.broker.address, TOPIC, GROUP, share=1)
        held = self._pop(range(5))
        self._ack(held[0], held[1], held[3])
        self._await_saved(TOPIC, 2)

    def _apache(self):
        self._check_mode(1)
        popping.set_mode(self.broker.address, TOPIC, GROUP, share=2)
        held = self._pop(range(2, COUNT))
        self._ack(held[2])
        self._ack_batch(held[3], held[4])
        # Leaves message 5 in flight from the retry topic, with its first checkpoint completed.
        expired = self._change_invisible(held[5], 2500)
        self.held = [self._pop([5])[5], held[6], self._change_invisible(held[7], HOUR_MS)]
        self._await_saved(TOPIC, COUNT)
        self._await_saved(RETRY, 1)
        revive = 'rmq_sys_REVIVE_LOG_DefaultCluster'
        self._await_saved(revive, 0, 'CID_RMQ_SYS_REVIVE_GROUP', expired.header['extraInfo'].split()[3])
        self.visible_ms = now_ms() + 5000
        self._change_invisible(held[8], 5000)

    def _take_over(self):
        self._check_mode(2)
        got = self._pop([8])
        check(now_ms() >= self.visible_ms, 'message 8 was redelivered early')
        check(got[8].retries == 1, 'wrong retry count', got)
        self._await_saved(TOPIC, 6)
        self._change_invisible(self.held[0], 1)
        again = self._pop([5])[5]
        check(again.retries == 2, 'wrong retry count', again)
        self._ack(*got.values(), again, self.held[1])
        self._await_saved(TOPIC, 7)

    def _restart(self):
        check(not self._receive(32), 'a message was redelivered after its ack')
        self._ack(self.held[2])
        self._await_saved(TOPIC, COUNT)
        self._await_saved(RETRY, 3)

    def _check_mode(self, share):
        mode = lenient_json.loads(call(self.broker.address, 402).body.decode())['messageRequestModeMap']
        wanted = {'consumerGroup': GROUP, 'mode': 'POP', 'popShareQueueNum': share, 'topic': TOPIC}
        check(mode == {TOPIC: {GROUP: wanted}}, 'wrong request modes', mode)

    def _await_saved(self, topic, offset, group=GROUP, queue='0'):
        def holds(file):
            offsets = file['offsetTable'][topic + '@' + group]
            return {str(number): at for number, at in offsets.items()}[queue] == offset

        self.broker.await_saved('consumerOffset.json', holds)

    def _receive(self, max_count):
        where = {'consumerGroup': GROUP, 'topic': TOPIC, 'queueId': 0}
        header = {**where, 'maxMsgNums': max_count, 'invisibleTime': HOUR_MS, 'pollTime': 500, 'initMode': 0}
        header.update(bornTime=now_ms(), queueId=-1)
        reply = call(self.broker.address, popping.POP, header, accepted=(0, *popping.NOTHING, *BUSY))
        deliveries = []
        for record in wire.parse_records(reply.body)[0]:
            offset, retried = record['queueOffset'], int(record['reconsumeTimes'] > 0)
            starts = dict(entry.rsplit(' ', 1) for entry in reply.ext['startOffsetInfo'].split(';'))
            handle = '%s %s %d dropin 0 %d' % (starts['%d 0' % retried], times_of(reply), retried, offset)
            ack = {**where, 'topic': RETRY if retried else TOPIC, 'offset': offset, 'extraInfo': handle}
            deliveries.append(Delivery(int(record['body']), record['reconsumeTimes'], ack))
        return deliveries

    def _pop(self, numbers):
        """Pops the next messages, which must have exactly these numbers. Returns them by number."""
        got = []

        def complete():
            got.extend(self._receive(len(numbers) - len(got)))
            return len(got) >= len(numbers)

        until(complete, TIMEOUT_SECONDS, lambda: 'messages %s arrive; got %s' % (numbers, got))
        check(sorted(delivery.number for delivery in got) == list(numbers), 'wrong messages', got, numbers)
        return {delivery.number: delivery for delivery in got}

    def _ack(self, *deliveries):
        for delivery in deliveries:
            call(self.broker.address, popping.ACK, delivery.header)

    def _ack_batch(self, *deliveries):
        acks = []
        for delivery in deliveries:
            ack = dict(zip(('so', 'pt', 'it', 'rq'), map(int, delivery.header['extraInfo'].split()[:4])))
            bits = base64.b64encode(bytes([1 << delivery.header['offset'] - ack['so']])).decode()
            acks.append({**ack, 'c': GROUP, 't': TOPIC, 'r': '0', 'q': 0, 'b': bits})
        call(self.broker.address, popping.ACK_BATCH, body={'brokerName': 'dropin', 'acks': acks})

    def _change_invisible(self, delivery, invisible_ms):
        header = delivery.header
        reply = call(self.broker.address, popping.CHANGE, {**header, 'invisibleTime': invisible_ms})
        handle = ' '.join([str(header['offset']), times_of(reply), *header['extraInfo'].split()[4:]])
        return delivery._replace(header={**header, 'extraInfo': handle})


def times_of(reply):
    return '%(popTime)s %(invisibleTime)s %(reviveQid)s' % reply.ext
