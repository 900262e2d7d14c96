# SPDX-License-Identifier: Apache-2.0
"""Sends through Apache RocketMQ's Java clients, with the loads of test/interop/java/src."""

import collections
import contextlib
import pathlib

import machine
import samples
import systems
from interop import peers
from rows import Row
from samples import Sample

IN_FLIGHT = 1000
STEP_SECONDS_MAX = 5  # The free space is checked between steps.
# The first two override the flags with which the tests trade peak performance for a fast start.
JVM = ['-XX:TieredStopAtLevel=4', '-XX:-UseSerialGC', *systems.JAVA[1:], *systems.CLIENT_JVM]


class JavaClient:
    """A JVM that lasts for the whole run, and so keeps its compiled code. `kind` is "java" or "grpc"."""

    def __init__(self, stack: contextlib.ExitStack, kind: str, jars: pathlib.Path,
                 work: pathlib.Path) -> None:
        peers.install(str(jars))
        self._work, self._rate = work, 2000
        self._peer = (peers.java('5.5.0', jars, work, JVM) if kind == 'java'
                      else peers.grpc('java', jars, str(work), JVM))
        stack.callback(self._peer.kill)
        self._peer.ready()

    def send(self, target: systems.Target, row: Row, seconds: float) -> Sample:
        step = self._send_remoting if row.client == 'java' else self._send_grpc
        return samples.repeat(seconds, lambda: step(target, row, min(seconds, STEP_SECONDS_MAX)))

    def _send_remoting(self, target: systems.Target, row: Row, seconds: float) -> Sample:
        """This load takes a count. It sends that many messages twice, and times the second half."""
        count = min(int(1.1 * seconds * self._rate) + 1,
                    machine.message_count_max(self._work, row.body_bytes) // 2)

        def work() -> Sample:
            done = self._peer.run('load', mode='async', namesrv=target.address, topic=target.topic,
                                  count=count, width=IN_FLIGHT, seconds=systems.COMMAND_LIMIT_S)[-1]
            self._rate = max(1, done['rate'])
            return {'count': count, 'seconds': count / self._rate}

        sample = samples.take(self._peer.pid, target.broker.pid, work)
        return sample | {side: collections.Counter({name: used / 2 for name, used in sample[side].items()})
                         for side in ('client', 'broker')}

    def _send_grpc(self, target: systems.Target, row: Row, seconds: float) -> Sample:
        machine.usable_bytes(self._work)

        def work() -> Sample:
            done = self._peer.run('grpc-load', endpoint=target.grpc_address, topic=target.topic, timeout_s=30,
                                  in_flight=IN_FLIGHT, size=row.body_bytes, send_ms=int(seconds * 1000) + 1,
                                  seconds=systems.COMMAND_LIMIT_S)[-1]
            return {'count': done['count'], 'seconds': done['seconds']}

        return samples.take(self._peer.pid, target.broker.pid, work)
