# SPDX-License-Identifier: Apache-2.0
"""Store handovers after OrbitMQ has closed a segment by age."""

import pathlib
import struct

from dropin.chains import APACHE, ORBITMQ, Chain
from dropin.store_broker import StoreBroker
from harness import until, wire

SEGMENT = 4 << 20  # Several records of padding, each larger than maxMessageSize.
# Without record CRCs, the test can change the store time in the log.
CONF = {'mappedFileSizeCommitLog': SEGMENT, 'enabledAppendPropCRC': 'false'}
EXPIRING = {**CONF, 'fileReservedTime': 1, 'clockJumpDelay': 0, 'deleteWhen': '',
            'diskRatioBaseBytes': 1 << 30}
STORE_TIME_AT = 56


class ClosedSegmentChain(Chain):
    def steps(self):
        self.sent = []
        store = self.context.directory(self.name) + '/store'
        self.step('OrbitMQ closes a segment whose message has expired', self._close_segment, store)
        for kind in (APACHE, ORBITMQ):
            broker = StoreBroker(self.context, kind, store, CONF)
            self.step(kind + ' recovers the store and continues its queue', self._resume, broker)

    def _close_segment(self, store):
        self._resume(StoreBroker(self.context, ORBITMQ, store, CONF))
        with open(pathlib.Path(store, 'commitlog', '0' * 20), 'r+b') as segment:
            (stored,) = struct.unpack_from('>q', segment.read(STORE_TIME_AT + 8), STORE_TIME_AT)
            segment.seek(STORE_TIME_AT)
            segment.write(struct.pack('>q', stored - 2 * 3_600_000))
        broker = StoreBroker(self.context, ORBITMQ, store, EXPIRING).start()
        with broker.connect() as link:
            until(lambda: int(wire.runtime_info(link)['commitLogMaxOffset']) > SEGMENT, 60,
                  'the log has a second segment')
        broker.kill()

    def _resume(self, broker):
        with broker.start().connect() as link:
            self.sent.append(b'message %d' % len(self.sent))
            wire.send(link, 'Quiet', self.sent[-1], {})
            until(lambda: [record['body'] for record in wire.read_queue(link, 'Quiet', 'G')] == self.sent, 20,
                  'the queue has all messages')
        broker.kill()
