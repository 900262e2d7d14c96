# SPDX-License-Identifier: Apache-2.0
"""Measures how long the Java producer cannot send after the master of its only replica group is killed.

The producer refreshes its routes every 30 s. The master is killed just after a refresh, which is the worst
case. The killed broker either stays down, or restarts immediately and forwards sends to the new master.
"""

import shutil
import sys
import tempfile
import time

sys.path.insert(1, f'{sys.path[0]}/..')

from interop import command_line, peers
from interop.context import Context
from interop.elected import Controller, Group, Stage, await_more, steady_java

CASES = ('down', 'restarted')


def measure(controller, case):
    group = Group(controller, case)
    master, *_ = [group.add('ours', controllerHeartBeatTimeoutMills=1500) for _ in range(3)]
    job = steady_java(controller.stage, group.topic)
    await_more(job, 50)
    killed_ms = time.time() * 1000
    master.broker_process.kill()
    if case == 'restarted':
        master.start_broker()
    await_more(job, 100)
    job.stop()
    sent = [event for event in job.of('sent') if event['status'] == 'SEND_OK']
    group.check_holds([(event['offset'], event['key']) for event in sent])
    times = [event['at_ms'] for event in sent]
    gap_ms = max(b - a for a, b in zip(times, times[1:]) if b > killed_ms)
    text = '%s: killed %d ms after the first send; gap %d ms; %d sends failed, %d acknowledged, none lost'
    print(text % (case, killed_ms - times[0], gap_ms, len(job.of('failed')), len(sent)), flush=True)


def main():
    options = command_line.read(command_line.parser(__doc__, 'case', CASES))
    peers.install(options.peers)
    work = tempfile.mkdtemp(prefix='orbitmq-gap-')
    context = Context(options.build, options.peers, work, 'ours', 'ours')
    stage = Stage(context, 'gap')
    try:
        stage.start()
        controller = Controller(stage, 'ours')
        controller.start()
        for case in options.parts:
            measure(controller, case)
    finally:
        stage.stop()
        context.close()
        if options.keep:
            print('logs are in ' + work)
        else:
            shutil.rmtree(work, ignore_errors=True)


if __name__ == '__main__':
    main()
