# SPDX-License-Identifier: Apache-2.0
"""Drop-in tests: a store moves between Apache's broker and OrbitMQ, after clean shutdowns and after kill -9.

Everything in the store is queried before each broker stops. The next broker must return the same responses,
and then continues the workload. The last line of output is `N passed, N failed`.
"""

import os
import shutil
import sys
import tempfile
import threading

sys.path.insert(1, f'{sys.path[0]}/..')

from dropin import chains
from dropin.closed_segment_chain import ClosedSegmentChain
from dropin.pop_chain import PopChain
from dropin.queue_kinds_chain import QueueKindsChain
from dropin.timer_chain import TimerChain
from harness import Report
from interop import command_line, peers

CHAINS = {**chains.CHAINS, 'timers': TimerChain, 'pop': PopChain, 'queue-kinds': QueueKindsChain,
          'closed-segment': ClosedSegmentChain}


class Context:
    """The directories and processes of one run. Thread-safe."""

    def __init__(self, build, peer_directory, work):
        self.build, self.peer_directory, self.work = build, peer_directory, work
        self._lock, self._programs, self._directories = threading.Lock(), [], 0

    def directory(self, name):
        with self._lock:
            self._directories += 1
            path = os.path.join(self.work, '%02d-%s' % (self._directories, name))
        os.makedirs(path)
        return path

    def started(self, program):
        with self._lock:
            self._programs.append(program)

    def close(self):
        with self._lock:
            for program in self._programs:
                program.kill()


def main():
    options = command_line.read(command_line.parser(__doc__, 'chain', CHAINS))
    report = Report()
    if not report.case("Apache's servers and clients are installed", peers.install, options.peers):
        return report.finish()
    context = Context(options.build, options.peers, tempfile.mkdtemp(prefix='orbitmq-dropin-'))
    threads = [
        threading.Thread(target=CHAINS[name](context, report, name).run, name=name)
        for name in options.parts
    ]
    try:
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    finally:
        context.close()
        if options.keep:
            print('stores and logs are in ' + context.work)
        else:
            shutil.rmtree(context.work, ignore_errors=True)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
