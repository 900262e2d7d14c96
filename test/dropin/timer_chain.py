# SPDX-License-Identifier: Apache-2.0
"""Timer messages that are pending during a store handover.

They use a separate store because they keep the log growing.
"""

from dropin.chains import APACHE, OLD, ORBITMQ, Chain
from dropin.store_broker import StoreBroker
from harness import check
from interop import timer_messages

WINDOW_SLOTS = 9
CONF = {'recallMessageEnable': 'true', 'timerRollWindowSlot': WINDOW_SLOTS, 'mappedFileSizeTimerLog': 4096}
# A single chain, because each running Apache broker keeps a CPU core busy.
STAGES = (
    (ORBITMQ, StoreBroker.kill),
    (APACHE, StoreBroker.kill),
    (ORBITMQ, StoreBroker.stop),
    (APACHE, StoreBroker.stop),
    (ORBITMQ, StoreBroker.kill),
    (OLD, StoreBroker.kill),  # Has no timer messages.
    (ORBITMQ, StoreBroker.stop),
)


class TimerChain(Chain):
    def steps(self):
        self.sent, self.rolled_from = timer_messages.TimerMessages(), None
        store = self.context.directory(self.name) + '/store'
        for number, (kind, end) in enumerate(STAGES, 1):
            broker, prefix = StoreBroker(self.context, kind, store, CONF), '%s (%d) ' % (kind, number)
            self.step(prefix + 'starts', broker.start)
            if kind != OLD and number > 1:
                self.step(
                    prefix + 'accepts inherited recall handles and loses no message', self._resume, broker
                )
                self.expect(prefix + 'delivers no early, recalled or duplicate message', self._check, broker)
            if kind != OLD and number < len(STAGES):
                self.step(
                    prefix + 'accepts timer messages and recalls, and delivers some', self._fill, broker
                )
            self.step(prefix + 'exits: ' + end.__name__, end, broker)
            known = timer_messages.checkpoint(store)
            if kind == OLD:
                # The killed OrbitMQ resumes from the progress in its log, which can be 100 ms behind.
                known = known._replace(slot_ms=known.slot_ms - timer_messages.SLOT_MS)
            self.sent.ended(known)

    def _fill(self, broker):
        self.sent.schedule(broker.address)
        self.rolled_from = timer_messages.now_ms() + (WINDOW_SLOTS + 2) * timer_messages.SLOT_MS
        self.sent.settle(broker.address, broker.store)

    def _resume(self, broker):
        times = self.sent.recall_spares(broker.address)
        self.sent.catch_up(broker.address, min(due for due in times if due >= self.rolled_from))
        if not broker.is_orbitmq:
            self.sent.tolerate_late_rolls(broker.address)

    def _check(self, broker):
        records = self.sent.check_delivered(broker.address)
        last = [record for record in records if record['storeTimestamp'] >= self.rolled_from]
        check(any(map(timer_messages.rolls, last)), 'no timer message was rolled', last)
