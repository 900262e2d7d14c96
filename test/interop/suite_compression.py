# SPDX-License-Identifier: Apache-2.0
"""Each client compresses bodies with each algorithm, and every client must decompress them."""

from harness import check, wire
from interop import peers, suite_clients

# sysFlag: bit 0 and the algorithm in bits 8 to 10.
FLAGS = {'ZLIB': 0x301, 'LZ4': 0x101, 'ZSTD': 0x201}
NAMES = ('java-5.5.0', 'sdk', 'java-4.9.7')
COUNT = 3


def compression(context, report):
    pair, topic, expected = context.servers(), 'Interop-compression', {}
    context.begin_peers(*NAMES)
    for name in NAMES:
        for algorithm in FLAGS:
            report.case(
                'compression: %s compresses with %s' % (name, algorithm),
                send_compressed,
                context,
                pair,
                name,
                topic,
                algorithm,
                expected,
            )
    report.case('compression: stored records have the right flags', check_stored, pair, topic, expected)
    for name in NAMES:
        report.case(
            'compression: %s decompresses the messages of all clients' % name,
            suite_clients.consume,
            context,
            pair,
            name,
            topic,
            'compression-' + name.replace('.', '-'),
            dict(expected),
        )


def send_compressed(context, pair, name, topic, algorithm, expected):
    prefix = '%s-%s' % (name, algorithm)
    events = context.peer(name).run(
        'send',
        namesrv=pair.namesrv,
        group='Packers',
        topic=topic,
        mode='compressed',
        compression=algorithm,
        count=COUNT,
        prefix=prefix,
    )
    check(events[-1]['event'] == 'done' and events[-1]['sent'] == COUNT, 'not all messages were sent', events)
    for at in range(COUNT):
        key = '%s-%d' % (prefix, at)
        expected[key] = (peers.body_of(key, 'compressed'), 'TagA')


def check_stored(pair, topic, expected):
    """Checks that the stored bodies are compressed. Otherwise a peer that never compresses would pass."""
    seen = {}
    with wire.Connection(pair.broker) as connection:
        wire.await_dispatch(connection)
        for queue in range(4):
            at, end = 0, int(connection.call(30, {'topic': topic, 'queueId': queue}).ext['offset'])
            while at < end:
                reply = connection.call(11, wire.pull_header(topic, 'Unpackers', queue, at))
                check(reply.code == 0, 'queue %d has no message at %d' % (queue, at), reply)
                for record in wire.parse_records(reply.body)[0]:
                    seen[record['properties']['KEYS']] = record
                at = int(reply.ext['nextBeginOffset'])
    check(set(seen) == set(expected), 'the stored messages differ from the sent ones', sorted(seen))
    for key, record in seen.items():
        algorithm = next(name for name in FLAGS if name in key)
        check(
            record['sysFlag'] & 0x701 == FLAGS[algorithm],
            '%s has the wrong sysFlag' % key,
            hex(record['sysFlag']),
        )
        check(len(record['body']) < peers.COMPRESSED_BODY_SIZE // 4, '%s is not compressed' % key)
