# SPDX-License-Identifier: Apache-2.0
"""The official gRPC clients against the broker's endpoint and against Apache's proxy.

grpc        Go, Java, Python and Node.js on OrbitMQ's endpoint, with and without access control
grpc-proxy  the last three on Apache's proxy and Apache's broker, which validates the scenarios
grpc-apache Java on OrbitMQ's endpoint in front of Apache's broker, which has no leases
proxy       Java on Apache's proxy in front of OrbitMQ's broker, and those three with access control there
"""

import collections
import concurrent.futures
import contextlib
import os
import pathlib
import time

from harness import check, free_ports, servers, wire
from harness.certificates import make_certificates
from interop import grpc_schema, peers
from interop.context import SHORT_DELAYS
from interop.grpc_scenarios import CASES, COMPRESSIONS, DENIALS, TRANSPORT, GrpcFixture, warm_up
from interop.pop_fixture import await_events
from interop.popping import TIMEOUT_SECONDS
from interop.suite_access_control import INNER, SECRET, Secured
from interop.suite_filters import set_property_filter

LANGUAGES, PROXY_LANGUAGES = peers.GRPC_LANGUAGES, ('java', 'python', 'nodejs')
EXAMPLES = pathlib.Path(peers.HERE).parent.parent / 'example' / 'grpc'
EXAMPLE_OF = {'java': 'Hello.java', 'python': 'hello.py', 'nodejs': 'hello.js', 'go': 'hello.go'}
PROXY_PROVIDER = 'org.apache.rocketmq.proxy.auth.Proxy{0}MetadataProvider'
SECURED_PROXY = dict(
    rocketMQClusterName='DefaultCluster', authenticationEnabled=True, authorizationEnabled=True,
    authenticationMetadataProvider=PROXY_PROVIDER.format('Authentication'),
    authorizationMetadataProvider=PROXY_PROVIDER.format('Authorization'),
    enableAclRpcHookForClusterMode=True, innerClientAuthenticationCredentials=INNER)
# Per language and server. More would risk the clients' default timeout of 3 s on a small machine.
CONCURRENT_CASES = 2
HOLD_SECONDS = 90  # Exceeds the invisible time of a push consumer's pop.

# All differences between the two servers that the scenarios allow. In addition, servers.start_proxy lowers
# the proxy's minimum invisible time (10 s) and long polling time (5 s), which OrbitMQ does not impose.
Behaviour = collections.namedtuple('Behaviour', 'creates_topics untyped_accepts_all compressions options')
ENDPOINT = Behaviour(
    creates_topics=True,
    untyped_accepts_all=True,
    compressions=dict.fromkeys(LANGUAGES, COMPRESSIONS),
    options={})
PROXY = Behaviour(
    creates_topics=False,
    untyped_accepts_all=False,  # Only normal messages.
    # The proxy forwards a compressed body labelled as gzip, so the client has to recognize the format.
    compressions={'java': COMPRESSIONS, 'python': ('ZLIB',), 'nodejs': ()},
    # A proxy that has just started is too slow for the default timeout. For `early`, see grpc/peer.py.
    options={'timeout_s': 30, 'early': 'retry'})

# A gRPC server in front of the broker of `pair`. `users` holds the peers' arguments for each role, and
# `remoting` is a remoting peer.
Target = collections.namedtuple('Target', 'title pair address behaviour users remoting')
NO_USERS = {'app': {}}


def grpc(context, report):
    report.case("grpc: the field tables match the client's schema", grpc_schema.compare,
                context.peer_directory)
    with contextlib.ExitStack() as running:
        clients = start_clients(context, running, 'grpc', LANGUAGES)
        plain = servers.Servers('ours', context.build, context.peer_directory,
                                os.path.join(context.work, 'grpc-open'), conf=SHORT_DELAYS)
        secured = Secured(context, 'ours', 'grpc', namesrv_kind='ours')
        # The other broker generates its certificate.
        _, tls_options = create_certificates(context, 'grpc')
        secured.pair.conf.update(tls_options)
        for pair in (plain, secured.pair):
            pair.conf['grpcServerPort'] = free_ports(1)
            running.callback(pair.kill)
            pair.start()
        plans = []
        for title, pair, users, cases in (
            ('grpc', plain, NO_USERS, CASES),
            ('grpc with access control', secured.pair, create_users(secured, running),
             CASES + DENIALS + TRANSPORT),
        ):
            address = '127.0.0.1:%d' % pair.conf['grpcServerPort']
            plans.append((Target(title, pair, address, ENDPOINT, users, context.peer('sdk')), cases))
        run_plans(report, clients, plans)
    run_examples(context, report)


def grpc_proxy(context, report):
    with contextlib.ExitStack() as running:
        pair = context.servers('apache')
        set_property_filter(pair, b'true')
        running.enter_context(servers.without_load_shedding(pair))
        target = start_proxy(context, running, 'grpc-proxy', pair, NO_USERS)
        run_plans(report, start_clients(context, running, 'grpc-proxy', PROXY_LANGUAGES), [(target, CASES)])


def grpc_apache(context, report):
    with contextlib.ExitStack() as running:
        apache, port = context.servers('apache'), free_ports(1)
        running.enter_context(servers.without_load_shedding(apache))
        conf = {'brokerClusterName': 'Endpoints', 'brokerName': 'endpoint', 'grpcServerPort': port,
                'autoCreateTopicEnable': 'false'}
        endpoint = servers.Servers('ours', context.build, context.peer_directory,
                                   os.path.join(context.work, 'grpc-apache'), conf, registrar=apache.namesrv)
        running.callback(endpoint.stop)
        endpoint.start_broker()
        endpoint.broker_process.await_boot()
        target = Target('grpc-apache', apache, '127.0.0.1:%d' % port, PROXY, NO_USERS, None)
        client = start_clients(context, running, 'grpc-apache', ('java',))['java'].ready()
        report.case("grpc-apache: a slow listener keeps a message of Apache's broker", slow_listener,
                    GrpcFixture(target, 'java', 'GrpcRenewed', client))


def slow_listener(fixture):
    fixture.create()
    keys = fixture.send('m', 1, tag='Hold')
    consumer = fixture.begin('push')
    await_events(consumer, 'received', 1)
    time.sleep(HOLD_SECONDS)
    fixture.client.run('release', of=consumer.number)
    fixture.finish(consumer, keys)


def proxy(context, report):
    with contextlib.ExitStack() as running:
        clients = start_clients(context, running, 'proxy', PROXY_LANGUAGES)
        with contextlib.ExitStack() as first:
            target = start_proxy(context, first, 'proxy', context.servers('ours'), NO_USERS)
            run_plans(report, {'java': clients['java']}, [(target, CASES)])
        secured = Secured(context, 'ours', 'proxy', namesrv_kind='ours')
        running.callback(secured.pair.kill)
        target = start_proxy(
            context, running, 'proxy with access control', secured.pair.start(),
            create_users(secured, running), **SECURED_PROXY)
        run_plans(report, clients, [(target, tuple(row for row in CASES if row[0] == 'Push') + DENIALS)])


def start_clients(context, running, suite, languages):
    clients = {}
    for language in languages:
        work = os.path.join(context.work, suite + '-clients')
        clients[language] = peers.grpc(language, context.peer_directory, work)
        running.callback(clients[language].kill)
    return clients


def create_certificates(context, suite):
    """Returns a directory of certificates that the suite's clients trust, and a broker's options for them."""
    directory = os.path.join(context.work, suite + '-clients', 'certificates')
    make_certificates(directory)
    return directory, {'tls.test.mode.enable': 'false', 'tls.server.certPath': directory + '/server.pem',
                       'tls.server.keyPath': directory + '/server.key'}


def start_proxy(context, running, title, pair, users, **settings):
    port, work = free_ports(2), os.path.join(context.work, title.replace(' ', '-'))
    program = servers.start_proxy(context.peer_directory, work, pair.namesrv, port, **settings)
    running.callback(program.kill)
    program.wait_for('startup successfully')
    return Target(title, pair, '127.0.0.1:%d' % port, PROXY, users, context.peer('sdk'))


def create_users(secured, running):
    """Returns the peers' arguments by role. Until `running` closes, raw requests are signed as root."""
    users = {}
    for name, resources, actions in (('app', 'Topic:Grpc*,Group:Grpc*', 'Pub,Sub,Get'),
                                     ('reader', 'Topic:Grpc*,Group:Grpc*', 'Sub'),
                                     ('writer', 'Topic:Grpc*', 'Pub')):
        users[name] = secured.user(name)
        secured.admin('createAcl', *secured.on, '-s', 'User:' + name, '-r', resources, '-a', actions,
                      '-d', 'Allow')
    running.callback(setattr, wire, 'credentials', wire.credentials)
    wire.credentials = (secured.root['user'], secured.root['password'])
    return dict(users, impostor=dict(users['app'], password=SECRET + 'wrong'),
                anonymous={'user': None, 'password': None})


def run_plans(report, clients, plans):
    """Runs each plan, a target and its cases, with each client. They run concurrently and mostly wait."""
    failures = len(report.failed)
    with concurrent.futures.ThreadPoolExecutor(len(plans) * len(clients)) as pool:
        runs = [pool.submit(run_cases, report, language, client.ready(), *plan)
                for language, client in clients.items() for plan in plans]
        for run in runs:
            run.result()
    if len(report.failed) > failures:
        print(''.join(target.pair.outputs() for target, _ in plans))


def run_cases(report, language, client, target, cases):
    heading, fixtures = '%s, %s: ' % (target.title, language), []
    if language == 'go':  # Its clients cannot differ in their transport within one process.
        cases = [row for row in cases if row not in TRANSPORT]

    def case(name, title, function, *arguments):
        fixture = GrpcFixture(target, language, 'Grpc' + language.title() + name, client)
        fixtures.append(fixture)
        return report.case(heading + title, function, fixture, *arguments)

    def shut_down():
        for fixture in fixtures:
            for job, deliveries in fixture.closing:
                job.wait(TIMEOUT_SECONDS)
                check(len(job.of('received')) == deliveries, 'late deliveries', job.line, job.events)

    if case('Warm', 'a first message is delivered', warm_up):
        with concurrent.futures.ThreadPoolExecutor(CONCURRENT_CASES) as pool:
            list(pool.map(lambda row: case(*row), cases))
        report.case(heading + 'all clients shut down without errors or late deliveries', shut_down)


def run_examples(context, report):
    """Runs the manual's first programs against a standalone broker with no topics."""
    work, port = os.path.join(context.work, 'grpc-examples'), free_ports(1)
    broker = servers.launch('broker', [
        os.path.join(context.build, 'bin', 'mqbroker'), '--standalone', '--namesrv-port', '0',
        '--console', 'off', '--set', 'listenPort=0,grpcServerPort=%d' % port], work)

    def run(language):
        source = (EXAMPLES / EXAMPLE_OF[language]).read_text('utf-8')
        copy = pathlib.Path(work, EXAMPLE_OF[language])
        copy.write_text(source.replace('127.0.0.1:8081', '127.0.0.1:%d' % port), 'utf-8')
        command = peers.grpc_example(language, str(copy), context.peer_directory, work)
        program = servers.launch(language, command, work)
        with contextlib.suppress(AssertionError):  # The check below reports the kill.
            program.wait(TIMEOUT_SECONDS)
        status = program.kill()
        output = program.tail()
        check(status == 0 and 'received: hello from ' + language in output.lower().replace('.', ''),
              'exit status %s' % status, output)

    try:
        broker.await_broker()
        for language in LANGUAGES:
            report.case('grpc: example/grpc/' + EXAMPLE_OF[language], run, language)
    finally:
        broker.kill()
