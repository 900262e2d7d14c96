# SPDX-License-Identifier: Apache-2.0
"""Takes the samples of bench/compare_kafka: a message count, its duration, and the CPU time on both sides."""

import collections
import time
from collections.abc import Callable
from typing import Any

from measure import cpu_seconds_by_thread

# `client` and `broker` are CPU seconds by thread name. Blocking sends also have `p50_ns` and `p99_ns`.
type Sample = dict[str, Any]
EXITED = 'exited threads'


def process_cpu_seconds(pid: int) -> float:
    """Includes the threads that have exited. The clock's id is what clock_getcpuclockid(3) returns."""
    return time.clock_gettime(~pid << 3 | 2)


class CpuMeter:
    """The CPU time that a process has used since this object was created."""

    def __init__(self, pid: int) -> None:
        self._pid, self._threads, self._total = pid, cpu_seconds_by_thread(pid), process_cpu_seconds(pid)

    def by_thread(self) -> collections.Counter[str]:
        total = process_cpu_seconds(self._pid) - self._total
        threads = cpu_seconds_by_thread(self._pid) - self._threads
        threads[EXITED] = max(0, total - threads.total())
        return threads


def await_idle(pid: int) -> None:
    """Waits, for at most a second, until the process uses less than a tenth of a core."""
    for _ in range(20):
        before = process_cpu_seconds(pid)
        time.sleep(0.05)
        if process_cpu_seconds(pid) - before < 0.005:
            return


def take(client_pid: int, broker_pid: int, work: Callable[[], Sample]) -> Sample:
    """`work` returns at least the count. Unless it also returns the seconds, they are those of the call."""
    client, broker = CpuMeter(client_pid), CpuMeter(broker_pid)
    start = time.monotonic()
    found = work()
    sample = {'seconds': time.monotonic() - start, 'client': client.by_thread(), **found}
    await_idle(broker_pid)  # Count the work that a broker does after it responds, such as indexing.
    return {**sample, 'broker': broker.by_thread()}


def repeat(seconds: float, step: Callable[[], Sample]) -> Sample:
    """Adds up samples until they last that long."""
    total = step()
    while total['seconds'] < seconds:
        total = {key: total[key] + value for key, value in step().items()}
    return total
