# SPDX-License-Identifier: Apache-2.0
"""Elected masters: a group of our broker and Apache's under our controller, and one under Apache's, with the
mqadmin of the other side. Messages are sent meanwhile, and each acknowledged one must stay readable.

Three servers of Apache's are started, once each, so each case goes on where the one before has ended.
"""

import os
import re
import subprocess
import threading

import wire
from elected import CLUSTER, PATIENCE, Controller, Group, Journal, Stage, await_more, steady_java
from report import check, wait_until
from suite_mqadmin import ATTEMPTS, TRY_AGAIN, java_tool

SWITCH = 'enableElectUncleanMaster'


def controller(context, report):
    stage, failures = Stage(context, 'controller'), len(report.failed)
    try:
        context.begin_peers('java-5.5.0')
        stage.start()
        # Both mostly wait for Apache's servers.
        beside = threading.Thread(target=UnderApache(stage).run, args=(report,))
        beside.start()
        try:
            UnderOurs(stage).run(report)
        finally:
            beside.join()
        if len(report.failed) > failures:
            print(stage.outputs())
    finally:
        stage.stop()


def says(text, *lines):
    """The text has these lines, whatever white space separates their words."""
    found = [line.split() for line in text.splitlines()]
    for line in lines:
        check(line.split() in found, 'a line is missing: ' + line, text)


def stored(broker, name):
    with open(os.path.join(broker.work, 'store', name)) as file:
        return file.read()


class Mixed:
    """Our broker (id 1) and Apache's (id 2) in one group. A subclass has `title`, `steps` and `admin`."""

    def __init__(self, stage, kind):
        self.stage, self.controller = stage, Controller(stage, kind)
        self.group = Group(self.controller, 'under-' + kind)
        self.ours = self.theirs = self.journal = None

    def run(self, report):
        try:
            for name, step, needed in self.steps():
                if not report.case('%s: %s' % (self.title, name), step) and needed:
                    return
        finally:
            if self.journal:
                self.journal.stop()

    def ours_leads(self):
        self.controller.start()
        self.ours = self.group.add('ours')
        self.journal = Journal(self.group)
        self.journal.check()

    def theirs_joins(self):
        self.theirs = self.group.add('apache')
        self.journal.check()

    def roles(self, master, *slaves, after=0):
        self.group.await_roles(master, *slaves, after=after)
        self.journal.check()

    def to_theirs(self):
        self._elect(self.theirs, self.ours)
        self.journal.check()

    def to_ours(self):
        """Nothing is sent meanwhile. Apache's master stops waiting for a slave whose connection has ended,
        without asking the controller, so it acknowledges messages until it hears that it was replaced."""
        with self.journal.pause:
            self._elect(self.ours, self.theirs)
        self.journal.check()

    def _elect(self, master, slave):
        epoch = self.group.epoch()
        said = self.ask('electMaster', '-c', CLUSTER, '-bn', self.group.name, '-b', str(master.number))
        says(said, '#BrokerMasterAddr ' + master.broker, '#MasterEpoch %d' % (epoch + 1))
        self.group.await_roles(master, slave)

    def kill(self, master, successor):
        master.broker_process.kill()
        self.roles(successor)

    def same_files(self):
        for one in self.group.brokers:
            identity = stored(one, 'brokerIdentity')
            check(identity == '%s#%s#%d' % (CLUSTER, self.group.name, one.number), one.kind, identity)
        ours, theirs = (stored(one, 'epochFileCheckpoint') for one in self.group.brokers)
        check(ours == theirs, 'the histories differ', ours, theirs)
        check(len(re.findall(r'^\d+-\d+$', ours, re.MULTILINE)) >= 3, 'there are too few epochs', ours)

    # --- mqadmin

    def ask(self, command, *words):
        """The output of a command for the controller, which must succeed."""
        succeeded, text = self.admin(command, '-a', self.controller.address, *words)
        check(succeeded, command + ' failed', text)
        return text

    def shows_controller(self):
        address = self.controller.address
        said = self.ask('getControllerMetaData')
        says(said, '#ControllerGroup group1', '#ControllerLeaderId n0', '#ControllerLeaderAddress ' + address)
        says(said, '#Peer: n0:' + address)

    def shows_replicas(self):
        said = self.ask('getSyncStateSet', '-b', self.group.name)
        says(said, '#MasterBrokerId 1', '#MasterAddr ' + self.ours.broker, '#SyncStateSetNums 2')
        says(said, '#MasterEpoch %d' % self.group.epoch())
        for one in self.group.brokers:
            pattern = r"^InSyncReplica:.*brokerId=%d, brokerAddress='%s', alive=true"
            check(re.search(pattern % (one.number, one.broker), said, re.MULTILINE), 'not in sync', said)

    def shows_epochs(self):
        succeeded, said = self.admin('getBrokerEpoch', '-n', self.stage.namesrv, '-b', self.group.name)
        check(succeeded, 'getBrokerEpoch failed', said)
        says(said, *('#brokerAddr ' + one.broker for one in self.group.brokers), '#brokerId 0', '#brokerId 2')
        epochs = re.findall(r'^(\d+)-(\d+)$', stored(self.ours, 'epochFileCheckpoint'), re.MULTILINE)
        shown = re.findall(r'EpochEntry\{epoch=(\d+), startOffset=(\d+), ', said)
        check(shown == 2 * epochs, 'these are not the epochs of the file', said, epochs)

    def changes_configuration(self):
        for value in ('true', 'false'):
            self.ask('updateControllerConfig', '-k', SWITCH, '-v', value)
            says(self.ask('getControllerConfig'), '%s = %s' % (SWITCH, value), 'controllerDLegerSelfId = n0')

    def forgets_the_dead(self):
        words = ('cleanBrokerMetadata', '-c', CLUSTER, '-bn', self.group.name, '-b')
        succeeded, said = self.admin(*words, '1', '-a', self.controller.address)
        check(not succeeded and 'alive' in said, 'a living broker was not refused', said)

        def others():
            return self.controller.replicas(self.group.name)['notInSyncReplicas']

        wait_until(lambda: [one['alive'] for one in others()] == [False], PATIENCE, 'the other one is dead')
        self.ask(*words, '2')
        check(not others(), 'the broker is still known', others())
        self.roles(self.ours)

    def admin_steps(self, tool):
        return [
            (tool + ' getControllerMetaData', self.shows_controller, False),
            (tool + ' getSyncStateSet', self.shows_replicas, False),
            (tool + ' getBrokerEpoch', self.shows_epochs, False),
            (tool + ' updateControllerConfig and getControllerConfig', self.changes_configuration, False),
        ]


class UnderOurs(Mixed):
    title = 'our controller'

    def __init__(self, stage):
        super().__init__(stage, 'ours')

    def steps(self):
        """(name, function, whether the next ones need it)"""
        return [
            ('our broker is the first master', self.ours_leads, True),
            ("Apache's broker joins and gets in sync", self.theirs_joins, True),
            ("Java's electMaster hands over to Apache's broker, ours follows", self.to_theirs, True),
            ("it hands back to ours, Apache's follows", self.to_ours, True),
            ('both keep id and epochs in the same files', self.same_files, False),
            *self.admin_steps("Java's"),
            ("Apache's master is killed, ours is elected", self._theirs_killed, True),
            ("Java's cleanBrokerMetadata", self.forgets_the_dead, False),
            ("one of two masters is killed: no send of Java's fails", self._two_groups, False),
        ]

    def admin(self, command, *words):
        tool = java_tool(self.stage.context.peer('java-5.5.0'))
        for _ in range(ATTEMPTS):
            output = tool(None, command, words)
            if not TRY_AGAIN.search(output.err):
                break
        # Java's mqadmin ends with 0 after most errors.
        return output.exit == 0 and 'Exception' not in output.err, output.out + output.err

    def _theirs_killed(self):
        self.to_theirs()
        self.kill(self.theirs, self.ours)

    def _two_groups(self):
        groups = [Group(self.controller, name, 'Spread') for name in ('spread-a', 'spread-b')]
        for group in groups:
            group.add('ours')
        master, slave = groups[0].brokers[0], groups[0].add('ours')
        job = steady_java(self.stage, 'Spread')
        try:
            await_more(job, 50)
            master.broker_process.kill()
            groups[0].await_roles(slave)
            await_more(job, 50)
        finally:
            job.stop()
        sent = job.of('sent')
        check(not job.of('failed'), 'sends failed', job.of('failed'))
        check({one['status'] for one in sent} == {'SEND_OK'}, 'not every send was answered OK')
        for group in groups:
            group.check_holds([(one['offset'], one['key']) for one in sent if one['broker'] == group.name])


class UnderApache(Mixed):
    title = "Apache's controller"

    def __init__(self, stage):
        super().__init__(stage, 'apache')

    def steps(self):
        return [
            ('our broker is the first master', self.ours_leads, True),
            ("Apache's broker joins and gets in sync", self.theirs_joins, True),
            ("our master is killed, Apache's is elected", lambda: self.kill(self.ours, self.theirs), True),
            ("our broker returns and follows Apache's", self._ours_returns, True),
            ('our electMaster makes it master again', self.to_ours, True),
            ('both keep id and epochs in the same files', self.same_files, False),
            *self.admin_steps('our'),
            ("Apache's slave is killed, ours goes on", lambda: self.kill(self.theirs, self.ours), True),
            ('our cleanBrokerMetadata', self.forgets_the_dead, False),
            ('our master gets a new epoch after a restart, even an unnoticed one', self._restarts, True),
        ]

    def admin(self, command, *words):
        done = subprocess.run(
            [os.path.join(self.stage.context.build, 'bin', 'mqadmin'), command, *words],
            env=dict(os.environ, XDG_CONFIG_HOME=self.stage.work),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=PATIENCE,
            check=False,
        )
        return done.returncode == 0, done.stdout + done.stderr

    def _ours_returns(self):
        self.ours.start_broker()
        self.roles(self.theirs, self.ours)

    def _restarts(self):
        """Apache's controller ties a broker to the connection of its first heartbeat. If that one stays open,
        as after a loss of power, the controller takes the new process for the master that it has elected."""
        epoch = self.group.epoch()
        self.ours.broker_process.kill()
        wait_until(lambda: self.group.epoch() > epoch, PATIENCE, 'the controller misses the master')
        beat = {'clusterName': CLUSTER, 'brokerName': self.group.name, 'brokerAddr': self.ours.broker}
        beat.update(brokerId=self.ours.number, heartbeatTimeoutMills=PATIENCE * 1000)
        with wire.Connection(self.controller.address) as connection:
            reply = connection.call(904, beat)
            check(reply.code == 0, 'the heartbeat was refused', reply)
            for _ in range(2):
                self.ours.broker_process.kill()
                self.ours.start_broker()
                self.roles(self.ours, after=epoch)
                epoch, history = self.group.epoch(), stored(self.ours, 'epochFileCheckpoint')
                check('\n%d-' % epoch in history, 'the log is in an old epoch', history)
