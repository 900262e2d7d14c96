# SPDX-License-Identifier: Apache-2.0
"""Measures for how long Java's producer cannot send after the master of its only broker group was killed.

The producer looks at the routes every 30 s. The kill comes soon after it has done so, which is the worst
time. The killed broker either stays down, or is started at once and passes the sends on to the new master.
"""

import shutil
import sys
import tempfile
import time

sys.dont_write_bytecode = True

import command_line  # noqa: E402
import peers  # noqa: E402
from context import Context  # noqa: E402
from elected import Controller, Group, Stage, await_more, steady_java  # noqa: E402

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
    sent = [one for one in job.of('sent') if one['status'] == 'SEND_OK']
    group.check_holds([(one['offset'], one['key']) for one in sent])
    times = [one['at_ms'] for one in sent]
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
