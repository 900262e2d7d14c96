# SPDX-License-Identifier: Apache-2.0
"""OrbitMQ and Apache masters and slaves: metadata sync, consumer failover to a slave, and send failover."""

import collections
import json
import os
import re
import subprocess
import threading

from harness import check, servers, until, wire
from harness.logs import log_end
from interop import timer_messages

# Apache's slave first syncs its master's metadata 60 s after startup, and every 60 s after that.
APACHE_SYNC_SECONDS = 100
QUEUES = 4
BACKLOG = 200  # The backlog at the time the master is killed.
MORE = 40  # Messages sent after the master restarts.
JAVA_TIMEOUT_MS = 3000  # The Java producer's default timeout for a send, including retries.
LOAD = 3000
LARGE_BACKLOG = 1000  # The backlog of a consumer that is far behind.
PULLED = 32  # Messages per queue that this consumer gets from the master with its first pull.
FILLER_BYTES = 1 << 20


def cluster(context, report):
    Cluster(context).run(report)


class Cluster:
    def __init__(self, context):
        self.context, self.programs = context, []
        work = os.path.join(context.work, 'cluster')
        self.namesrv = servers.Servers('ours', context.build, context.peer_directory, work)
        self.address = self.namesrv.namesrv

    def run(self, report):
        try:
            self.namesrv.start_namesrv()
            self.namesrv.name_server.await_boot()
            self.context.begin_peers('java-5.5.0', 'sdk')
            crossed = [
                ReplicaPair(self, 'cross-a', 'apache', 'ours'),
                ReplicaPair(self, 'cross-b', 'ours', 'apache'),
            ]
            for item in crossed:
                item.start()
            report.case("an OrbitMQ slave syncs an Apache master's metadata", crossed[0].syncs_metadata, 30)
            # Wait for Apache's slave in the background while the other cases run.
            waiting = threading.Thread(
                target=report.case,
                args=(
                    "an Apache slave syncs an OrbitMQ master's metadata",
                    crossed[1].syncs_metadata,
                    APACHE_SYNC_SECONDS,
                ),
            )
            waiting.start()
            report.case('a Java consumer fails over to an OrbitMQ slave and back', self._java_fails_over)
            report.case('a lagging Java consumer is redirected to an OrbitMQ slave', self._far_behind)
            report.case('a master is killed under load: no send of the SDK or of Java fails', self._load)
            waiting.join()
            # These cases also spend most of their time waiting.
            waiting = threading.Thread(target=self._timers, args=(report, crossed[0]))
            waiting.start()
            report.case('an SDK consumer fails over to an Apache slave', self._sdk_fails_over, crossed[1])
            waiting.join()
        finally:
            self.stop()

    def broker(self, kind, name, number, **conf):
        work = os.path.join(self.namesrv.work, '%s-%d' % (name, number))
        more = {
            'brokerName': name,
            'brokerId': number,
            'brokerRole': 'SLAVE' if number else 'ASYNC_MASTER',
            'slaveReadEnable': 'true',
            'recallMessageEnable': 'true',
        }
        more.update(conf)
        pair = servers.Servers(
            kind, self.context.build, self.context.peer_directory, work, conf=more, registrar=self.address
        )
        pair.number, pair.name = number, name
        self.programs.append(pair)
        self.boot(pair)
        return pair

    def boot(self, pair):
        pair.start_broker()
        pair.broker_process.await_boot()
        until(
            lambda: self.members(pair.name).get(str(pair.number)) == pair.broker,
            30,
            '%s-%d is registered' % (pair.name, pair.number),
        )

    def members(self, name):
        with wire.Connection(self.address) as connection:
            reply = connection.call(901, {'clusterName': 'DefaultCluster', 'brokerName': name})
        return table(reply.body)['brokerMemberGroup']['brokerAddrs']

    def switch_to(self, target, *more):
        program = os.path.join(self.context.build, 'bin', 'mqadmin')
        words = ['switchMaster', '-n', self.address, '-b', target.name, '-t', target.broker, '--yes', *more]
        done = subprocess.run([program, *words], capture_output=True, text=True, timeout=120, check=False)
        check(done.returncode == 0, 'switchMaster failed', done.stdout + done.stderr)

    def stop(self):
        for pair in self.programs + [self.namesrv]:
            pair.kill()

    def _timers(self, report, apache_master):
        report.case('timer messages fail over from Apache to OrbitMQ', apache_master.timers)
        orbitmq_master = ReplicaPair(self, 'cross-c', 'ours', 'apache')
        if report.case('a second OrbitMQ master starts with an Apache slave', orbitmq_master.start):
            report.case('timer messages fail over from OrbitMQ to Apache', orbitmq_master.timers)

    def _java_fails_over(self):
        master = self.broker('ours', 'ours-a', 0)
        slave = self.broker('ours', 'ours-a', 1)
        Failover(self, master, slave, 'JavaMoves').run('java-5.5.0')

    def _sdk_fails_over(self, replicas):
        Failover(self, replicas.master, replicas.slave, 'SdkMoves').run('sdk')

    def _far_behind(self):
        """The consumer lags by more of the log than the broker assumes to be in memory."""
        small_cache = {'accessMessageInMemoryMaxRatio': 1}  # In percent.
        pair = [self.broker('ours', 'far-a', number, **small_cache) for number in (0, 1)]
        topic = 'FarBehind'
        create_topic(pair[0].broker, topic)
        until(lambda: route(self.address, topic), 20, 'the topic has a route')
        self.context.peer('sdk').run(
            'send', namesrv=self.address, group='FarProducer', topic=topic, count=LARGE_BACKLOG, prefix='far'
        )
        fill(pair[0].broker, os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') // 90)
        end = log_end(pair[0].broker)
        until(lambda: log_end(pair[1].broker) == end, 120, 'the slave has the log up to %d' % end)
        until(lambda: topic_known(pair[1], topic), 30, 'the slave has the topic')
        before = [served_count(item) for item in pair]
        events = self.context.peer('java-5.5.0').run(
            'consume',
            namesrv=self.address,
            group='FarGroup',
            topic=topic,
            expect=LARGE_BACKLOG,
            timeout_ms=60000,
            seconds=90,
        )
        keys = [event['key'] for event in events if event['event'] == 'received']
        check(len(keys) == LARGE_BACKLOG == len(set(keys)), 'messages are missing or duplicated', len(keys))
        read = [served_count(item) - old for item, old in zip(pair, before, strict=True)]
        check(
            read[1] >= LARGE_BACKLOG - QUEUES * PULLED, 'too few reads from the slave (master, slave)', read
        )

    def _load(self):
        """Two masters share a topic, and one is killed while both producers are sending."""
        pairs = [self.broker('ours', 'load-a', 0), self.broker('ours', 'load-b', 0)]
        for pair in pairs:
            create_topic(pair.broker, 'Load')
        until(lambda: route(self.address, 'Load'), 20, 'the topic has a route')
        until(lambda: len(route(self.address, 'Load')['brokerDatas']) == 2, 20, 'both serve the topic')
        jobs = {
            name: self.context.peer(name).begin(
                'send',
                namesrv=self.address,
                group='Load' + prefix,
                topic='Load',
                count=LOAD,
                prefix=prefix,
                timeout_ms=JAVA_TIMEOUT_MS,
            )
            for name, prefix in (('java-5.5.0', 'java'), ('sdk', 'sdk'))
        }
        for job in jobs.values():
            job.until(lambda item: len(item.of('sent')) > 100, 60, 'the first messages')
        sent_at_kill = {name: len(job.of('sent')) for name, job in jobs.items()}
        pairs[1].kill()
        for name, job in jobs.items():
            job.wait(120)
            check(sent_at_kill[name] < LOAD, '%s had sent everything before the kill' % name)
            keys = {event['key'] for event in job.of('sent')}
            check(len(keys) == LOAD, '%s: not every send succeeded' % name, len(keys))


class ReplicaPair:
    """A master and a slave that must sync its topics, groups and offsets."""

    def __init__(self, cluster, name, master_kind, slave_kind):
        self.cluster, self.name, self.kinds = cluster, name, (master_kind, slave_kind)
        self.master = self.slave = None

    def start(self):
        self.master = self.cluster.broker(self.kinds[0], self.name, 0)
        self.slave = self.cluster.broker(self.kinds[1], self.name, 1)

    def syncs_metadata(self, seconds):
        topic, group = 'Follow-' + self.name, 'FollowGroup-' + self.name
        create_topic(self.master.broker, topic)
        with wire.Connection(self.master.broker) as connection:
            config = {'groupName': group, 'retryMaxTimes': 7, 'retryQueueNums': 2}
            reply = connection.call(200, {}, json.dumps(config).encode())
            check(reply.code == 0, 'cannot create the group', reply)
            commit = {'consumerGroup': group, 'topic': topic, 'queueId': 1, 'commitOffset': 5}
            check(connection.call(15, commit).code == 0, 'the offset commit failed')
        seen = {}

        def synced():
            with wire.Connection(self.slave.broker) as connection:
                seen['topics'] = table(connection.call(21).body)['topicConfigTable']
                seen['groups'] = table(connection.call(201).body)['subscriptionGroupTable']
                seen['offsets'] = table(connection.call(43).body)['offsetTable']
            return (
                seen['topics'].get(topic, {}).get('readQueueNums') == QUEUES
                and seen['groups'].get(group, {}).get('retryMaxTimes') == 7
                and seen['offsets'].get(topic + '@' + group, {}).get('1') == 5
            )

        until(synced, seconds, lambda: 'the slave has the metadata: %s' % json.dumps(seen)[:1500])

    def timers(self):
        """Kills the master. The slave must deliver pending timer messages and skip those known as delivered.
        """
        sent, master, slave = timer_messages.TimerMessages(), self.master, self.slave
        sent.schedule(master.broker)
        known = sent.settle(master.broker, os.path.join(master.work, 'store'))
        end = log_end(master.broker)
        until(lambda: (log_end(slave.broker) or 0) >= end, 90, 'the slave has the log up to %d' % end)
        until(lambda: self._slave_has_checkpoint(known), 90, 'the slave has synced %s' % (known,))
        master.kill()
        sent.ended(known)
        until(lambda: '0' not in self.cluster.members(self.name), 30, 'the master is unregistered')
        if slave.kind == 'ours':
            self.cluster.switch_to(slave, '--force')
        else:
            slave.kill()
            slave.conf.update(brokerId=0, brokerRole='ASYNC_MASTER')
            slave.number = 0
            self.cluster.boot(slave)
            # Otherwise the slave would take up to a minute to sync it.
            create_topic(slave.broker, timer_messages.TOPIC)
        sent.catch_up(slave.broker, min(sent.recall_spares(slave.broker)))
        sent.check_delivered(slave.broker)

    def _slave_has_checkpoint(self, known):
        if self.slave.kind == 'apache':
            found = timer_messages.checkpoint(os.path.join(self.slave.work, 'store'))
            return found.slot_ms >= known.slot_ms and found.own_offset >= known.offset
        with wire.Connection(self.slave.broker) as connection:
            steps = re.findall(r'd,(\d+),(\d+)', connection.call(60).ext['unlogged'])
        synced = any(int(below) >= known.offset and int(before) > known.slot_ms for below, before in steps)
        return synced and topic_known(self.slave, timer_messages.TOPIC)


class Failover:
    """A consumer reads from the slave while the master is down, and gets no duplicates after it returns."""

    def __init__(self, cluster, master, slave, topic):
        self.cluster, self.master, self.slave, self.topic = cluster, master, slave, topic
        self.group = topic + 'Group'

    def run(self, consumer):
        create_topic(self.master.broker, self.topic)
        until(lambda: route(self.cluster.address, self.topic), 20, 'the topic has a route')
        self._send(BACKLOG, 'held')
        until(
            lambda: sum(ends(self.slave, self.topic)) == BACKLOG,
            90,
            lambda: 'the slave has the log: %s' % ends(self.slave, self.topic),
        )
        until(
            lambda: topic_known(self.slave, self.topic), APACHE_SYNC_SECONDS, 'the slave has the topic'
        )
        self.master.kill()
        until(
            lambda: '0' not in self.cluster.members(self.master.name), 30, 'the master is unregistered'
        )
        job = self.cluster.context.peer(consumer).begin(
            'consume',
            namesrv=self.cluster.address,
            group=self.group,
            topic=self.topic,
            timeout_ms=300000,
        )
        try:
            job.until(lambda item: len(item.of('received')) >= BACKLOG, 60, 'the backlog on the slave')
            until(lambda: self._committed(self.slave) == BACKLOG, 30, 'the slave has the commits')
            self.cluster.boot(self.master)
            until(
                lambda: self._committed(self.master) == BACKLOG,
                30,
                lambda: "the master has the slave's commits: %s" % self._committed(self.master),
            )
            self._send(MORE, 'more')
            job.until(
                lambda item: len(item.of('received')) >= BACKLOG + MORE,
                60,
                'the messages sent after the restart',
            )
            until(
                lambda: self._committed(self.master) == BACKLOG + MORE, 30, 'the master has the last commits'
            )
        finally:
            job.stop()
        times = collections.Counter(event['key'] for event in job.of('received'))
        check(len(times) == BACKLOG + MORE, 'messages are missing', len(times))
        check(
            set(times.values()) == {1},
            'messages were delivered twice',
            [k for k, n in times.items() if n > 1][:20],
        )

    def _send(self, count, prefix):
        events = self.cluster.context.peer('sdk').run(
            'send',
            namesrv=self.cluster.address,
            group='FailoverProducer',
            topic=self.topic,
            count=count,
            prefix='%s-%s' % (self.topic, prefix),
        )
        check(len([e for e in events if e['event'] == 'sent']) == count, 'not all messages were sent')

    def _committed(self, pair):
        total = 0
        with wire.Connection(pair.broker) as connection:
            for queue in range(QUEUES):
                reply = connection.call(
                    14, {'consumerGroup': self.group, 'topic': self.topic, 'queueId': queue}
                )
                total += int(reply.ext.get('offset', 0)) if reply.code == 0 else 0
        return total


def table(body):
    """Parses Apache's JSON, in which numeric keys are unquoted."""
    return json.loads(re.sub(rb'([{,])(-?\d+):', rb'\1"\2":', body))


def create_topic(broker, topic):
    with wire.Connection(broker) as connection:
        reply = wire.create_topic(connection, topic, QUEUES)
    check(reply.code == 0, 'cannot create topic %s' % topic, reply)


def fill(broker, size):
    """Appends at least `size` bytes to the log."""
    with wire.Connection(broker) as connection:
        check(wire.create_topic(connection, 'Filler', 1).code == 0, 'cannot create topic Filler')
        ext = {'a': 'Filler', 'b': 'Filler', 'c': 'TBW102', 'd': 1, 'e': 0, 'f': 0, 'g': 1, 'h': 0, 'i': ''}
        ext.update(j=0, k='false', m='false')
        for _ in range(size // FILLER_BYTES + 1):
            reply = connection.call(310, ext, bytes(FILLER_BYTES))
            check(reply.code == 0, 'a filler send failed', reply)


def served_count(pair):
    """Returns the number of messages that the broker has served to consumers."""
    with wire.Connection(pair.broker) as connection:
        return int(json.loads(connection.call(28).body)['table']['msgGetTotalTodayNow'])


def route(namesrv, topic):
    with wire.Connection(namesrv) as connection:
        reply = connection.call(105, {'topic': topic})
    return table(reply.body) if reply.code == 0 else None


def topic_known(pair, topic):
    with wire.Connection(pair.broker) as connection:
        return topic in table(connection.call(21).body)['topicConfigTable']


def ends(pair, topic):
    with wire.Connection(pair.broker) as connection:
        return [
            int(connection.call(30, {'topic': topic, 'queueId': queue}).ext.get('offset', 0))
            for queue in range(QUEUES)
        ]
