# SPDX-License-Identifier: Apache-2.0
"""Timer messages that are pending while a store changes hands.

They have a store of their own, because they make the log grow all the time.
"""

import reminders
from chains import APACHE, OLD, OURS, Chain
from report import check
from store_broker import StoreBroker

WINDOW_SLOTS = 9
CONF = {'recallMessageEnable': 'true', 'timerRollWindowSlot': WINDOW_SLOTS, 'mappedFileSizeTimerLog': 4096}
# One chain, because each running Apache broker keeps a processor busy.
HANDS = (
    (OURS, StoreBroker.kill),
    (APACHE, StoreBroker.kill),
    (OURS, StoreBroker.stop),
    (APACHE, StoreBroker.stop),
    (OURS, StoreBroker.kill),
    (OLD, StoreBroker.kill),  # It knows no timer messages.
    (OURS, StoreBroker.stop),
)


class TimerChain(Chain):
    def steps(self):
        self.sent, self.rolled_from = reminders.Reminders(), None
        store = self.context.folder(self.name) + '/store'
        for number, (kind, end) in enumerate(HANDS, 1):
            broker, who = StoreBroker(self.context, kind, store, CONF), '%s (%d) ' % (kind, number)
            self.step(who + 'starts', broker.start)
            if kind != OLD and number > 1:
                self.step(who + 'recalls by the handles it inherits, and loses nothing', self._go_on, broker)
                self.look(who + 'delivers nothing early, recalled or again', self._check, broker)
            if kind != OLD and number < len(HANDS):
                self.step(who + 'takes timer messages and recalls, and delivers some', self._fill, broker)
            self.step(who + 'ends: ' + end.__name__, end, broker)
            self.sent.ended(reminders.checkpoint(store))

    def _fill(self, broker):
        self.sent.schedule(broker.address)
        self.rolled_from = reminders.now_ms() + (WINDOW_SLOTS + 2) * reminders.SLOT_MS
        self.sent.settle(broker.address, broker.store)

    def _go_on(self, broker):
        times = self.sent.recall_spares(broker.address)
        self.sent.catch_up(broker.address, min(due for due in times if due >= self.rolled_from))
        if not broker.is_ours:
            self.sent.excuse_late_rolls(broker.address)

    def _check(self, broker):
        records = self.sent.check_delivered(broker.address)
        last = [record for record in records if record['storeTimestamp'] >= self.rolled_from]
        check(any(map(reminders.rolls, last)), 'none of them was rolled', last)
