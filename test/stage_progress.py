# SPDX-License-Identifier: Apache-2.0
"""Shows that a stage of ./test.sh is making progress. Tested by test/install/progress_test.py."""

import re
import sys
import threading
import time

# The counters of ninja and of ctest.
COUNTER = re.compile(rb"^\[(\d+)/(\d+)\] |^ *(\d+)/(\d+) Test +#", re.MULTILINE)


class StageProgress:
    """A context manager that prints the elapsed time and the latest counter in the stage's log.

    A terminal gets one line that changes every second, and anything else a new line every ten seconds.
    """

    def __init__(self, name, log_path):
        self._name, self._log_path = name, log_path
        self._terminal = sys.stdout.isatty()
        self._finished = threading.Event()
        self._thread = threading.Thread(target=self._show, daemon=True)

    def __enter__(self):
        self._thread.start()

    def __exit__(self, *_):
        self._finished.set()
        self._thread.join()
        if self._terminal:
            print("\r\033[K", end="", flush=True)

    def _show(self):
        began, position, steps = time.monotonic(), 0, ""
        while not self._finished.wait(1 if self._terminal else 10):
            try:
                with open(self._log_path, "rb") as log:
                    log.seek(position)
                    for match in COUNTER.finditer(log.read()):
                        steps = ", {} of {} steps".format(*map(int, filter(None, match.groups())))
                    position = log.tell()
            except OSError:
                pass  # The background build has not reached this stage yet.
            minutes, seconds = divmod(int(time.monotonic() - began), 60)
            text = f"    {self._name}: {minutes}:{seconds:02}{steps}"
            print(f"\r{text}\033[K" if self._terminal else text + "\n", end="", flush=True)
