# SPDX-License-Identifier: Apache-2.0
"""Controller failover in a replica group of one OrbitMQ and one Apache broker.

The group runs once under each controller, administered with the other project's mqadmin. Messages are sent
throughout, and every acknowledged one must stay readable. The three Apache servers start only once, so each
case continues from the state that the previous one left.
"""

import os
import re
import subprocess
import threading

from harness import check, until, wire
from interop.elected import (CLUSTER, TIMEOUT_SECONDS, Controller, Group, Journal, Stage, await_more,
                             steady_java)
from interop.suite_mqadmin import ATTEMPTS, TRY_AGAIN, java_tool

OPTION = 'enableElectUncleanMaster'


def controller(context, report):
    stage, failures = Stage(context, 'controller'), len(report.failed)
    try:
        context.begin_peers('java-5.5.0')
        stage.start()
        # Run in parallel, because both mostly wait for Apache's servers.
        background = threading.Thread(target=UnderApache(stage).run, args=(report,))
        background.start()
        try:
            UnderOrbitmq(stage).run(report)
        finally:
            background.join()
        if len(report.failed) > failures:
            print(stage.outputs())
    finally:
        stage.stop()


def check_lines(text, *lines):
    """Checks that `text` contains each of `lines`, ignoring differences in whitespace."""
    found = [line.split() for line in text.splitlines()]
    for line in lines:
        check(line.split() in found, 'a line is missing: ' + line, text)


def update_config(broker, setting):
    with wire.Connection(broker.broker) as connection:
        reply = connection.call(25, {}, setting)
    check(reply.code == 0, 'cannot change the option', setting, reply)


def read_store_file(broker, name):
    with open(os.path.join(broker.work, 'store', name)) as file:
        return file.read()


class Mixed:
    """A group of an OrbitMQ broker (id 1) and an Apache broker (id 2).

    Subclasses define `title`, `steps` and `admin`.
    """

    def __init__(self, stage, kind):
        self.stage, self.controller = stage, Controller(stage, kind)
        self.group = Group(self.controller, 'under-' + kind)
        self.orbitmq = self.apache = self.journal = None

    def run(self, report):
        try:
            for name, step, needed in self.steps():
                if not report.case('%s: %s' % (self.title, name), step) and needed:
                    return
        finally:
            if self.journal:
                self.journal.stop()

    def orbitmq_leads(self):
        self.controller.start()
        self.orbitmq = self.group.add('ours')
        self.journal = Journal(self.group)
        self.journal.check()

    def apache_joins(self):
        self.apache = self.group.add('apache')
        self.journal.check()

    def roles(self, master, *slaves, after=0):
        self.group.await_roles(master, *slaves, after=after)
        self.journal.check()

    def elect_apache(self):
        self._elect(self.apache, self.orbitmq)
        self.journal.check()

    def elect_orbitmq(self):
        """Elects the OrbitMQ broker while sending is paused.

        Apache's master stops waiting for a disconnected slave without consulting the controller, so it
        acknowledges messages until it learns that it was replaced.
        """
        with self.journal.pause:
            self._elect(self.orbitmq, self.apache)
        self.journal.check()

    def _elect(self, master, slave):
        epoch = self.group.epoch()
        text = self.run_admin('electMaster', '-c', CLUSTER, '-bn', self.group.name, '-b', str(master.number))
        check_lines(text, '#BrokerMasterAddr ' + master.broker, '#MasterEpoch %d' % (epoch + 1))
        self.group.await_roles(master, slave)

    def kill(self, master, successor):
        if successor is self.orbitmq:  # By default, it would reject sends without its partner.
            update_config(successor, b'minInSyncReplicas=1')
        master.broker_process.kill()
        self.roles(successor)

    def same_files(self):
        for broker in self.group.brokers:
            identity = read_store_file(broker, 'brokerIdentity')
            check(identity == '%s#%s#%d' % (CLUSTER, self.group.name, broker.number), broker.kind, identity)
        ours, theirs = (read_store_file(broker, 'epochFileCheckpoint') for broker in self.group.brokers)
        check(ours == theirs, 'the epoch files differ', ours, theirs)
        check(len(re.findall(r'^\d+-\d+$', ours, re.MULTILINE)) >= 3, 'there are too few epochs', ours)

    # --- mqadmin

    def run_admin(self, command, *words):
        """Runs an mqadmin command against the controller, checks that it succeeds, and returns its output."""
        succeeded, text = self.admin(command, '-a', self.controller.address, *words)
        check(succeeded, command + ' failed', text)
        return text

    def shows_controller(self):
        address = self.controller.address
        text = self.run_admin('getControllerMetaData')
        check_lines(
            text, '#ControllerGroup group1', '#ControllerLeaderId n0', '#ControllerLeaderAddress ' + address
        )
        check_lines(text, '#Peer: n0:' + address)

    def shows_replicas(self):
        text = self.run_admin('getSyncStateSet', '-b', self.group.name)
        check_lines(text, '#MasterBrokerId 1', '#MasterAddr ' + self.orbitmq.broker, '#SyncStateSetNums 2')
        check_lines(text, '#MasterEpoch %d' % self.group.epoch())
        for broker in self.group.brokers:
            pattern = r"^InSyncReplica:.*brokerId=%d, brokerAddress='%s', alive=true"
            check(
                re.search(pattern % (broker.number, broker.broker), text, re.MULTILINE), 'not in sync', text
            )

    def shows_epochs(self):
        succeeded, text = self.admin('getBrokerEpoch', '-n', self.stage.namesrv, '-b', self.group.name)
        check(succeeded, 'getBrokerEpoch failed', text)
        check_lines(
            text,
            *('#brokerAddr ' + broker.broker for broker in self.group.brokers),
            '#brokerId 0',
            '#brokerId 2'
        )
        epochs = re.findall(
            r'^(\d+)-(\d+)$', read_store_file(self.orbitmq, 'epochFileCheckpoint'), re.MULTILINE
        )
        shown = re.findall(r'EpochEntry\{epoch=(\d+), startOffset=(\d+), ', text)
        check(shown == 2 * epochs, 'the epochs differ from the epoch file', text, epochs)

    def changes_configuration(self):
        for value in ('true', 'false'):
            self.run_admin('updateControllerConfig', '-k', OPTION, '-v', value)
            check_lines(
                self.run_admin('getControllerConfig'),
                '%s = %s' % (OPTION, value),
                'controllerDLegerSelfId = n0',
            )

    def cleans_dead_broker(self):
        words = ('cleanBrokerMetadata', '-c', CLUSTER, '-bn', self.group.name, '-b')
        succeeded, text = self.admin(*words, '1', '-a', self.controller.address)
        check(not succeeded and 'alive' in text, 'cleaning up a live broker was not rejected', text)

        def others():
            return self.controller.replicas(self.group.name)['notInSyncReplicas']

        until(
            lambda: [replica['alive'] for replica in others()] == [False],
            TIMEOUT_SECONDS,
            'the other broker is reported as dead',
        )
        self.run_admin(*words, '2')
        check(not others(), 'the broker is still known', others())
        self.roles(self.orbitmq)

    def admin_steps(self, tool):
        return [
            (tool + ' getControllerMetaData', self.shows_controller, False),
            (tool + ' getSyncStateSet', self.shows_replicas, False),
            (tool + ' getBrokerEpoch', self.shows_epochs, False),
            (tool + ' updateControllerConfig and getControllerConfig', self.changes_configuration, False),
        ]


class UnderOrbitmq(Mixed):
    title = "OrbitMQ's controller"

    def __init__(self, stage):
        super().__init__(stage, 'ours')

    def steps(self):
        """Returns (name, function, whether later steps depend on it) for each step."""
        return [
            ("OrbitMQ's broker is the first master", self.orbitmq_leads, True),
            ("Apache's broker joins the in-sync set", self.apache_joins, True),
            ("Java's electMaster elects Apache's broker, OrbitMQ's follows", self.elect_apache, True),
            ("Java's electMaster elects OrbitMQ's broker, Apache's follows", self.elect_orbitmq, True),
            ('both brokers store their id and epochs in the same format', self.same_files, False),
            *self.admin_steps("Java's"),
            ("Apache's master is killed, OrbitMQ's broker is elected", self._apache_killed, True),
            ("Java's cleanBrokerMetadata", self.cleans_dead_broker, False),
            ('one of two masters is killed: no Java send fails', self._two_groups, False),
        ]

    def admin(self, command, *words):
        tool = java_tool(self.stage.context.peer('java-5.5.0'))
        for _ in range(ATTEMPTS):
            output = tool(None, command, words)
            if not TRY_AGAIN.search(output.err):
                break
        # Java's mqadmin exits with 0 after most errors.
        return output.exit == 0 and 'Exception' not in output.err, output.out + output.err

    def _apache_killed(self):
        self.elect_apache()
        self.kill(self.apache, self.orbitmq)

    def _two_groups(self):
        groups = [Group(self.controller, name, 'Spread') for name in ('spread-a', 'spread-b')]
        for group in groups:
            group.add('ours')
        master, slave = groups[0].brokers[0], groups[0].add('ours')
        job = steady_java(self.stage, 'Spread')
        try:
            await_more(job, 50)
            master.broker_process.kill()
            # The new master lacks its second copy, so its rejections must send the producer elsewhere.
            until(lambda: groups[0].master() == slave.broker, TIMEOUT_SECONDS, 'the slave is the master')
            await_more(job, 50)
        finally:
            job.stop()
        sent = job.of('sent')
        check(not job.of('failed'), 'sends failed', job.of('failed'))
        check({event['status'] for event in sent} == {'SEND_OK'}, 'not every send returned SEND_OK')
        update_config(slave, b'minInSyncReplicas=1')  # It then confirms the last records that it inherited.
        for group in groups:
            group.check_holds(
                [(event['offset'], event['key']) for event in sent if event['broker'] == group.name]
            )


class UnderApache(Mixed):
    title = "Apache's controller"

    def __init__(self, stage):
        super().__init__(stage, 'apache')

    def steps(self):
        return [
            ("OrbitMQ's broker is the first master", self.orbitmq_leads, True),
            ("Apache's broker joins the in-sync set", self.apache_joins, True),
            (
                "OrbitMQ's master is killed, Apache's broker is elected",
                lambda: self.kill(self.orbitmq, self.apache),
                True,
            ),
            ("OrbitMQ's broker restarts as a slave of Apache's", self._orbitmq_returns, True),
            ("OrbitMQ's electMaster elects OrbitMQ's broker again", self.elect_orbitmq, True),
            ('both brokers store their id and epochs in the same format', self.same_files, False),
            *self.admin_steps("OrbitMQ's"),
            (
                "Apache's slave is killed, OrbitMQ's master continues",
                lambda: self.kill(self.apache, self.orbitmq),
                True,
            ),
            ("OrbitMQ's cleanBrokerMetadata", self.cleans_dead_broker, False),
            ("OrbitMQ's master gets a new epoch even after an undetected restart", self._restarts, True),
        ]

    def admin(self, command, *words):
        done = subprocess.run(
            [os.path.join(self.stage.context.build, 'bin', 'mqadmin'), command, *words],
            env=dict(os.environ, XDG_CONFIG_HOME=self.stage.work),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        return done.returncode == 0, done.stdout + done.stderr

    def _orbitmq_returns(self):
        self.orbitmq.start_broker()
        self.roles(self.apache, self.orbitmq)

    def _restarts(self):
        """Apache's controller binds a broker to the connection of its first heartbeat.

        If that connection stays open, as after a power loss, the controller mistakes the restarted process
        for the master that it elected.
        """
        epoch = self.group.epoch()
        update_config(self.orbitmq, b'totalReplicas=1')  # Apache's controller cannot report the removal.
        self.orbitmq.broker_process.kill()
        until(
            lambda: self.group.epoch() > epoch, TIMEOUT_SECONDS, "the controller detects the master's failure"
        )
        heartbeat = {'clusterName': CLUSTER, 'brokerName': self.group.name, 'brokerAddr': self.orbitmq.broker}
        heartbeat.update(brokerId=self.orbitmq.number, heartbeatTimeoutMills=TIMEOUT_SECONDS * 1000)
        with wire.Connection(self.controller.address) as connection:
            reply = connection.call(904, heartbeat)
            check(reply.code == 0, 'the heartbeat was rejected', reply)
            for _ in range(2):
                self.orbitmq.broker_process.kill()
                self.orbitmq.start_broker()
                self.roles(self.orbitmq, after=epoch)
                epoch, history = self.group.epoch(), read_store_file(self.orbitmq, 'epochFileCheckpoint')
                check('\n%d-' % epoch in history, 'the log is in an old epoch', history)
        # The broker did not witness these elections, so they may have been unclean.
        saved = read_store_file(self.orbitmq, 'config/consumerOffset.json')
        check('queueFenceTable' in saved, 'the offsets are not fenced', saved)
