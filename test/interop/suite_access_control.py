# SPDX-License-Identifier: Apache-2.0
"""Access control: the SDK, the tools and Apache's clients against a broker that enforces it."""

import concurrent.futures
import json
import os
import subprocess

from harness import check, free_ports, servers, until, wire
from interop import peers
from interop.context import SHORT_DELAYS
from interop.suite_c_api import run_concurrently
from interop.suite_clients import SERVERS
from interop.suite_mqadmin import HELP_OPTION

KINDS = ('apache', 'ours')
JAVA = 'java-5.5.0'
# Every password starts with this, so that one search finds any of them in an output.
SECRET = 'hush-'
PROVIDER = 'org.apache.rocketmq.auth.{0}.provider.Local{1}MetadataProvider'
INNER = json.dumps({'accessKey': 'inner', 'secretKey': SECRET + 'inner'})
NAMESRV_KEYS = ('authenticationEnabled', 'initAuthenticationUser', 'innerClientAuthenticationCredentials')
COMMANDS = [verb + noun for noun in ('User', 'Acl')
            for verb in ('create', 'update', 'delete', 'get', 'list', 'copy')]
EXIT_FAILED, EXIT_USAGE, EXIT_DENIED = 1, 2, 4


def access_control(context, report):
    context.begin_peers(JAVA, 'sdk', 'go')
    # The 4.x client's signer is among the jars of its server.
    old_java = peers.java('4.9.7', context.peer_directory, os.path.join(context.work, 'signing-4.9.7'),
                          jars='server-4.9.7')
    # Users and ACLs are copied from a second broker, which is always Apache's, as in a migration.
    # It registers with a secured OrbitMQ NameServer.
    source = Secured(context, 'apache', 'source', namesrv_kind='ours')
    targets = [Secured(context, kind, kind, namesrv_kind=kind) for kind in KINDS]
    try:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda secured: secured.pair.start(), [source] + targets))
        clients = {name: context.peer(name) for name in ('sdk', JAVA, 'go')}
        clients['java-4.9.7'] = old_java.ready()
        for target in targets:
            failures = len(report.failed)
            target.run(report, clients, source)
            if len(report.failed) > failures:
                print(target.pair.outputs())
        report.case("access control: Java's mqadmin changes the users of two elected replica groups",
                    java_mqadmin_with_controllers, context)
    finally:
        old_java.kill()
        for secured in [source] + targets:
            secured.pair.kill()


def java_mqadmin_with_controllers(context):
    first, second = (Secured(context, 'ours', name, namesrv_kind='ours') for name in ('first', 'second'))
    controller = '127.0.0.1:%d' % free_ports(1)
    first.pair.namesrv_conf.update(enableControllerInNamesrv='true', controllerDLegerGroup='g',
                                   controllerDLegerPeers='n0-' + controller, controllerDLegerSelfId='n0',
                                   controllerStorePath='controller')
    first.pair.conf.update(enableControllerMode='true', controllerAddr=controller)
    shared = ('enableControllerMode', 'controllerAddr', 'namesrvAddr', 'clusterKeyFile')
    second.pair.conf.update({key: first.pair.conf[key] for key in shared}, brokerName='broker-b')
    try:
        first.pair.start()
        second.pair.start_broker()
        second.pair.broker_process.await_boot()
        for words in (('createUser', '-u', 'frank', '-p', SECRET + 'frank'),
                      ('createAcl', '-s', 'User:frank', '-r', 'Topic:J', '-a', 'Pub', '-d', 'Allow'),
                      ('deleteAcl', '-s', 'User:frank'),
                      ('deleteUser', '-u', 'frank'),
                      ('updateUser', '-u', 'root', '-p', SECRET + 'changed')):
            on = ('-n', first.pair.namesrv, *first.on)
            result = context.peer(JAVA).run('admin', *words, *on, **first.root)
            check(result[0]['text'].count('success') == 2, words[0] + ' failed', result)
        first.admin('listUser', '-b', second.pair.broker, code=EXIT_DENIED)
    finally:
        first.pair.kill()
        second.pair.kill()


class Secured:
    """Servers of one kind with access control, and the cases that run against them."""

    def __init__(self, context, kind, name, namesrv_kind):
        self.context, self.work = context, os.path.join(context.work, 'access-' + name)
        self.root = {'user': 'root', 'password': SECRET + name}
        conf = dict(
            SHORT_DELAYS,
            **servers.UNBATCHED_OP_MESSAGES,
            traceTopicEnable='true',
            brokerFastFailureEnable='false',
            authenticationEnabled='true',
            authorizationEnabled='true',
            authenticationMetadataProvider=PROVIDER.format('authentication', 'Authentication'),
            authorizationMetadataProvider=PROVIDER.format('authorization', 'Authorization'),
            initAuthenticationUser=json.dumps({'username': 'root', 'password': self.root['password']}),
            innerClientAuthenticationCredentials=INNER,
        )
        os.makedirs(self.work, exist_ok=True)
        key_file = os.path.join(self.work, 'cluster.key')
        with open(key_file, 'w', encoding='ascii') as file:
            file.write(os.urandom(32).hex())
        namesrv_conf = dict({key: conf[key] for key in NAMESRV_KEYS}, clusterKeyFile=key_file)
        if kind == 'ours':
            conf.update(clusterKeyFile=key_file, exposePasswordsToSuperUsers='true')  # For Apache's proxy.
        self.pair = servers.Servers(kind, context.build, context.peer_directory, self.work, conf=conf,
                                    namesrv_conf=namesrv_conf if namesrv_kind == 'ours' else {})
        self.pair.namesrv_kind = namesrv_kind
        self.credentials = servers.write_properties(
            os.path.join(self.work, 'root.credentials'),
            {'access_key': 'root', 'secret_key': self.root['password']})
        self.on = ('-c', 'DefaultCluster')

    def run(self, report, clients, source):
        cases = [('%s sends and consumes with granted rights' % name, self.exchange, name, peer)
                 for name, peer in clients.items()]
        cases += [
            ("Java's mqadmin manages users and ACLs", self.java_mqadmin),
            ('the SDK pops, commits transactions and administers', self.other_sdk_clients),
            ('the SDK reports denials', self.sdk_denials),
            ('a denied SDK consumer does not stop its neighbour', self.sdk_neighbours),
            ('mqadmin finds its credentials', self.credential_sources),
            ('mqadmin manages users', self.users),
            ('mqadmin manages ACLs', self.acls),
            ('grant merges with existing entries', self.grant_merges),
            ('mqadmin copies users and ACLs', self.copies, source),
            ('mqperf signs its requests', self.mqperf),
            ('doctor finds no fault with access control', self.doctor),
        ]
        title = 'access control, %s: ' % SERVERS[self.pair.kind]
        run_concurrently(report, [(title + case[0], *case[1:]) for case in cases])

    def tool(self, name, words, code=0, stdin='', **variables):
        """Returns the output and the errors. Neither may contain a password."""
        environment = dict(XDG_CONFIG_HOME=self.work, NAMESRV_ADDR=self.pair.namesrv)
        result = subprocess.run(
            [os.path.join(self.context.build, 'bin', name), *words], env={**environment, **variables},
            input=stdin, capture_output=True, text=True, timeout=120, check=False)
        output = result.stdout + result.stderr
        check(result.returncode == code, '%s: exit code %d' % (' '.join(words), result.returncode), output)
        check(SECRET not in output, 'a password was printed', output)
        return output

    def admin(self, *words, **options):
        root = ('--credentials', self.credentials, '--rpc-timeout', '30000')
        return self.tool('mqadmin', words + root, **options)

    def user(self, name):
        """Creates a user, and returns the arguments with which a peer signs as that user."""
        self.admin('createUser', *self.on, '-u', name, '--password-file', '-', stdin=SECRET + name + '\n')
        return {'user': name, 'password': SECRET + name}

    def topic(self, name):
        """Creates a topic and a group of this name, and returns a peer's arguments for them."""
        # If a route query times out, Java's producer assumes the four queues of an auto-created topic.
        self.admin('updateTopic', *self.on, '-t', name, '-r', '4', '-w', '4')
        self.admin('updateSubGroup', *self.on, '-g', name)
        with wire.Connection(self.pair.namesrv) as namesrv:
            until(lambda: namesrv.call(105, {'topic': name}).code == 0, 60, name + ' has a route')
        return {'namesrv': self.pair.namesrv, 'topic': name, 'group': name}

    def entries(self, name):
        """Returns a user's entries by resource."""
        rows = json.loads(self.admin('getAcl', *self.on, '-s', 'User:' + name, '--json'))['entries']
        return {row['resource']: (sorted(row['actions']), row['sourceIps'], row['decision']) for row in rows}

    def described(self, name):
        return json.loads(self.admin('getUser', *self.on, '-u', name, '--json'))['users']

    def exchange(self, name, peer):
        name = name.replace('.', '')
        where, writer, reader = self.topic(name), self.user(name + '-writer'), self.user(name + '-reader')
        self.admin('grant', '-u', writer['user'], '--producer', '-t', name)
        self.admin('grant', '-u', reader['user'], '--consumer', '-g', name, '-t', name)
        modes = ('sync', 'oneway', 'batch', 'compressed')
        for mode in modes:
            peer.run('send', **where, **writer, mode=mode, prefix=mode, count=2)
        job = peer.begin('consume', **where, **reader, expect=2 * len(modes), timeout_ms=60000)
        job.wait(90)
        keys = {event['key'] for event in job.of('received')}
        check(keys == {'%s-%d' % (mode, i) for mode in modes for i in (0, 1)}, 'wrong messages', job.events)
        self.denied(peer, 'send', **where, **reader, prefix='denied')

    def denied(self, peer, command, **arguments):
        job = peer.begin(command, **arguments)
        job.until(lambda job: job.of('error') or job.of('done'), 60, 'completion')
        check(job.of('error'), command + ' was not denied', job.events)
        check(SECRET not in job.of('error')[0]['text'], 'a password was printed', job.events)
        return job.of('error')[0]['text']

    def other_sdk_clients(self):
        sdk, where, user = self.context.peer('sdk'), self.topic('Others'), self.user('others')
        self.admin('grant', '-u', 'others', '--producer', '--consumer', '-g', 'Others', '-t', 'Others')
        sdk.run('transact', **where, **user, prefix='t', count=1, end='commit', timeout_ms=1)
        popping = sdk.begin('receive', **where, **user)
        popping.until(lambda job: job.of('error') or 't-0' in [event['key'] for event in job.of('received')],
                      60, 'the committed message')
        popping.stop()
        self.admin('updateSubGroup', *self.on, '-g', 'Retrying')
        self.admin('grant', '-u', 'others', '--consumer', '-g', 'Retrying', '-t', 'Others')
        failing = sdk.begin('consume', **dict(where, group='Retrying'), **user, fail='on', max_reconsume=1)
        failing.until(lambda job: any(event['reconsume'] for event in job.of('received')), 60, 'a retry')
        failing.stop()
        for who, code in ((user, 'kPermissionDenied'), (self.root, 'kOk')):
            done = sdk.run('administer', **dict(where, topic='Created'), **who, call='CreateTopic')[-1]
            check(done['code'] == code, 'CreateTopic as ' + who['user'], done)

    def sdk_denials(self):
        sdk, where, user = self.context.peer('sdk'), self.topic('Closed'), self.user('outsider')
        for who in ({}, dict(self.root, password=SECRET + 'wrong'), user):
            for command in ('send', 'poll', 'receive'):
                text = self.denied(sdk, command, **where, **who, prefix='denied')
                check('kPermissionDenied' in text, 'wrong error of ' + command, text)
                check(command != 'send' or 'after 1 attempt ' in text, 'the send was retried', text)

    def sdk_neighbours(self):
        sdk, user = self.context.peer('sdk'), self.user('neighbour')
        allowed, barred = self.topic('Allowed'), self.topic('Barred')
        self.admin('grant', '-u', user['user'], '--consumer', '-g', 'Allowed', '-t', 'Allowed')
        shared = dict(user, instance='neighbours', expect=1)
        denied = sdk.begin('consume', **barred, **shared, timeout_ms=300000)
        denied.until(lambda job: job.of('assigned'), 60, 'start')
        sdk.run('send', **allowed, **self.root, prefix='neighbour', count=1)
        job = sdk.begin('consume', **allowed, **shared, timeout_ms=60000)
        job.wait(90)
        check(job.of('received'), 'the consumer with rights received nothing', job.events)
        denied.stop()

    def credential_sources(self):
        query = ('listUser', '-b', self.pair.broker)
        root = {'ORBITMQ_ACCESS_KEY': 'root', 'ORBITMQ_SECRET_KEY': self.root['password']}
        wrong = dict(root, ORBITMQ_SECRET_KEY=SECRET + 'wrong')
        check('--credentials' in self.tool('mqadmin', query, code=EXIT_DENIED), 'no remedy')
        check('mqadmin grant' in self.tool('mqadmin', query, code=EXIT_DENIED, **wrong), 'no remedy')
        self.tool('mqadmin', query, code=EXIT_USAGE, ORBITMQ_SECRET_KEY=SECRET)
        self.tool('mqadmin', query, **root)
        self.admin(*query, **wrong)
        self.admin('context', 'set', 'secured', self.pair.namesrv)
        self.tool('mqadmin', query + ('--context', 'secured'), **wrong)
        for lines in ({'access_key': 'root'}, {SECRET + 'misplaced': ''}):
            path = servers.write_properties(os.path.join(self.work, 'bad.credentials'), lines)
            check(path in self.tool('mqadmin', query + ('--credentials', path), code=EXIT_FAILED), 'no path')
        # These commands use the SDK and the raw client.
        self.topic('Tools')
        self.admin('sendMessage', '-t', 'Tools', '-p', 'signed-body')
        check('signed-body' in self.admin('printMsg', '-t', 'Tools'), 'the message was not printed')

    def users(self):
        def works(password, code):
            self.tool('mqadmin', ('listUser', *self.on), code=code, ORBITMQ_ACCESS_KEY='carol',
                      ORBITMQ_SECRET_KEY=SECRET + password)

        def change(command, *words, **options):
            return self.admin(command, *self.on, '-u', 'carol', *words, **options)

        change('createUser', '-p', SECRET + '1', '-t', 'root', code=EXIT_USAGE)
        change('createUser', '-p', SECRET + '1', '--dry-run')
        change('updateUser', '-s', 'disable', code=EXIT_FAILED)
        change('createUser', '-p', SECRET + '1', '-t', 'super')
        change('createUser', '-p', SECRET + 'other', code=EXIT_FAILED)
        works('1', 0)
        change('updateUser', '-p', SECRET + '2')
        works('2', 0)
        rotates = self.pair.kind == 'ours'
        change('updateUser', '-p', SECRET + '3', '--keep-previous-seconds', '600',
               code=0 if rotates else EXIT_FAILED)
        works('3', 0 if rotates else EXIT_DENIED)
        works('2', 0)
        change('updateUser', '-s', 'disable')
        works('2', EXIT_DENIED)
        expected = [{'name': 'carol', 'type': 'Super', 'status': 'disable'}]
        check(self.described('carol') == expected, 'wrong user', self.described('carol'))
        listed = self.admin('listUser', *self.on, '-f', 'aro').split()
        check(listed[3:] == ['carol', 'Super', 'disable'], 'wrong table', listed)
        change('deleteUser')
        change('getUser', code=EXIT_FAILED)

    def acls(self):
        def change(command, *words, **options):
            return self.admin(command, *self.on, '-s', 'User:dave', *words, **options)

        change('createAcl', '-r', 'Topic:A', '-a', 'Pub', '-d', 'Allow', code=EXIT_FAILED)
        self.user('dave')
        change('createAcl', '-r', 'Topic:A', '-a', 'Pub,Write', '-d', 'Allow', code=EXIT_USAGE)
        change('createAcl', '-r', 'A', '-a', 'Pub', '-d', 'Allow', code=EXIT_USAGE)
        change('createAcl', '-r', 'Topic:A', '-a', 'Pub', '-d', 'Allow', '-i', '10.*', code=EXIT_FAILED)
        change('createAcl', '-r', 'Topic:A,Topic:Dave*,Group:G', '-a', 'pub,sub', '-d', 'allow')
        change('updateAcl', '-r', 'Topic:A', '-a', 'Get', '-d', 'Deny', '-i', '10.0.0.0/8,10.1.1.1')
        change('deleteAcl', '-r', 'Group:G')
        expected = {'Topic:A': (['Get'], ['10.0.0.0/8', '10.1.1.1'], 'Deny'),
                    'Topic:Dave*': (['Pub', 'Sub'], [], 'Allow')}
        check(self.entries('dave') == expected, 'wrong entries', self.entries('dave'))
        listed = self.admin('listAcl', *self.on, '-r', 'Dave').split()
        check(listed[6:] == ['User:dave', 'Custom', 'Topic:Dave*', 'Pub,Sub', '-', 'Allow'], 'table', listed)
        change('deleteAcl')
        check(self.entries('dave') == {}, 'the ACL was not deleted')

    def grant_merges(self):
        self.user('erin')
        create = ('createAcl', *self.on, '-s', 'User:erin')
        self.admin(*create, '-r', 'Topic:T', '-a', 'Pub,Get', '-d', 'Allow', '-i', '10.0.0.1')
        self.admin(*create, '-r', 'Topic:No', '-a', 'All', '-d', 'Deny')
        self.admin('grant', '-u', 'erin', '--consumer', '-g', 'G', '-t', 'T', '--trace')
        self.admin('grant', '-u', 'erin', '--consumer', '-g', 'H', '-t', 'No', code=EXIT_FAILED)
        expected = {'Topic:T': (['Get', 'Pub', 'Sub'], ['10.0.0.1'], 'Allow'),
                    'Topic:RMQ_SYS_TRACE_TOPIC': (['Pub'], [], 'Allow'),
                    'Topic:No': (['All'], [], 'Deny'),
                    'Group:G': (['Get', 'Sub'], [], 'Allow'),
                    'Topic:%DLQ%G': (['Get', 'Sub'], [], 'Allow')}
        check(self.entries('erin') == expected, 'wrong entries', self.entries('erin'))

    def copies(self, source):
        name = 'migrant-' + self.pair.kind
        user, where = source.user(name), self.topic('Migrated')
        source.admin('grant', '-u', name, '--producer', '-t', 'Migrated')
        ends = ('-f', source.pair.broker, '-t', self.pair.broker)
        self.admin('copyUser', *ends, code=EXIT_DENIED)
        ends += ('--from-credentials', source.credentials)
        check(name in self.admin('copyAcl', *ends, code=EXIT_FAILED), 'the missing user is not reported')
        output = self.admin('copyUser', *ends, '-u', name + ',root,ghost', code=EXIT_FAILED)
        check('root is left unchanged' in output and 'completely: ghost' in output, 'wrong report', output)
        self.admin('copyAcl', *ends, '-s', 'User:' + name)
        self.context.peer('sdk').run('send', **where, **user, prefix='copied')
        source.admin('updateUser', *source.on, '-u', name, '-s', 'disable')
        self.admin('copyUser', *ends, '-u', name)
        check(self.described(name) == source.described(name), 'the status was not copied')

    def doctor(self):
        # Other checks may fail, depending on the cases that run concurrently and on the machine's disk.
        result = subprocess.run(
            [os.path.join(self.context.build, 'bin', 'mqadmin'), 'doctor', '-n', self.pair.namesrv,
             '--credentials', self.credentials, '--rpc-timeout', '30000'],
            env={'XDG_CONFIG_HOME': self.work}, capture_output=True, text=True, timeout=120, check=False)
        output = result.stdout + result.stderr
        check('warning' in output, 'no summary', output)
        for text in (SECRET, 'denied', 'access control', 'not responding'):
            check(text not in output, 'doctor reported "%s"' % text, output)

    def mqperf(self):
        self.topic('Perf')
        words = ('--mode=e2e', '--namesrv=' + self.pair.namesrv, '--topic=Perf', '--group=Perf', '--count=4',
                 '--connections=1', '--missing-seconds=60', '--transactions')
        self.tool('mqperf', words, ORBITMQ_ACCESS_KEY='root', ORBITMQ_SECRET_KEY=self.root['password'])

    def java_mqadmin(self):
        def java(*words):
            return self.context.peer(JAVA).run('admin', *words, **self.root)[0]['text']

        on = ('-n', self.pair.namesrv, *self.on)
        for words, expected in (
            (('createUser', '-u', 'frank', '-p', SECRET + 'frank'), 'success'),
            (('listUser',), 'frank'),
            (('createAcl', '-s', 'User:frank', '-r', 'Topic:J', '-a', 'Pub,Sub', '-d', 'Allow'), 'success'),
            (('getAcl', '-s', 'User:frank'), 'Topic:J'),
        ):
            output = java(*words, *on)
            check(expected in output, words[0] + ' failed', output)
        check(self.entries('frank') == {'Topic:J': (['Pub', 'Sub'], [], 'Allow')}, 'wrong entries')
        for command in COMMANDS:
            theirs = set(HELP_OPTION.findall(java('help', command)))
            ours = set(HELP_OPTION.findall(self.tool('mqadmin', ('help', command))))
            check(theirs and theirs <= ours, command + " lacks options of Java's mqadmin", theirs - ours)
