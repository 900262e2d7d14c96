# SPDX-License-Identifier: Apache-2.0
"""Apache's rocketmq-client-cpp on OrbitMQ's broker, and the switch from that library to OrbitMQ's."""

import os
import sys

from harness import check, servers, until, wire
from interop.suite_c_api import Cases, run_concurrently

PEER = os.path.join(os.path.dirname(os.path.abspath(__file__)), 'cpp_client_peer.py')


def cpp_client(context, report):
    work = os.path.join(context.work, 'cpp-client')
    cases = Cases(context.build, context.servers('ours'), work, 'cpp')

    def apache(name, topic, on=cases):
        package = os.path.join(context.peer_directory, 'cpp-client')
        on.run([sys.executable, '-B', PEER, name], topic, PYTHONPATH=package,
               LD_PRELOAD=os.path.join(package, 'locks.so'))

    def switch(name, on):
        apache(name, name, on)
        on.run([on.program, name], name)

    def same_queues():
        """The broker that registers first has the name that sorts last."""
        def pair(name, **options):
            return servers.Servers('ours', context.build, None, os.path.join(work, name),
                                   conf={'brokerName': name}, **options)

        first = pair('broker-z')
        second = pair('broker-a', registrar=first.namesrv)
        try:
            first.start()
            second.start_broker()
            second.broker_process.await_boot()
            for each in (first, second):
                with wire.Connection(each.broker) as broker:
                    check(wire.create_topic(broker, 'same-queues', 4).code == 0, 'cannot create the topic')
            with wire.Connection(first.namesrv) as namesrv:
                until(lambda: namesrv.call(105, {'topic': 'same-queues'}).body.count(b'writeQueueNums') == 2,
                      60, 'the route has both brokers')
            switch('same-queues', Cases(context.build, first, work, 'cpp'))
        finally:
            first.kill()
            second.kill()

    run_concurrently(report, [
        *((name, apache, name, 'Apache-' + name) for name in ('sends', 'retry', 'orderly', 'pull')),
        ("our library continues from Apache's broadcasting offsets", switch, 'resume-broadcasting', cases),
        ('a selector chooses the same queues in both libraries', same_queues)])
