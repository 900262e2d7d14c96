# SPDX-License-Identifier: Apache-2.0
"""The rows of bench/compare_kafka. Each differs from another one in a single respect."""

from dataclasses import dataclass, replace

ORBITMQ, ORBITMQ_UNSYNCED, CLUSTER = 'OrbitMQ', 'OrbitMQ, no sync', 'OrbitMQ, production'
KAFKA, KAFKA_SYNCED = 'Kafka, no sync', 'Kafka, sync'
KIB, MIB = 1 << 10, 1 << 20


@dataclass(frozen=True)
class Row:
    """`content`, `way`, `threads` and `read_way` are arguments of the commands in load.h."""
    title: str
    body_bytes: int
    content: str = 'json'
    way: str = 'plain'
    threads: int = 0
    read_way: str = ''  # Empty if the row measures sends.
    backlog_count_max: int = 4_000_000  # A slow way to read needs a short backlog.
    client: str = 'sdk'
    ours: tuple[str, ...] = (ORBITMQ,)
    no_kafka: str = ''  # Why Kafka has no counterpart.

    @property
    def command(self) -> str:
        return 'read' if self.read_way else 'send'

    @property
    def systems(self) -> tuple[str, ...]:
        if self.no_kafka:
            return self.ours
        # Syncs make no difference to a read from the page cache.
        return (*self.ours, KAFKA) if self.read_way else (*self.ours, KAFKA, KAFKA_SYNCED)


def sized(prefix: str, read_way: str, sizes: dict[str, int], random_sizes: dict[str, int]) -> dict[str, Row]:
    rows = [*(Row(title, size) for title, size in sizes.items()),
            *(Row(f'{title}, random', size, 'random') for title, size in random_sizes.items())]
    return {f'{prefix}-{row.title}'.lower().replace(', ', '-').replace(' ', ''):
            replace(row, read_way=read_way)
            for row in sorted(rows, key=lambda row: row.body_bytes)}


SIZES = {'100 B': 100, '1 KiB': KIB, '8 KiB': 8 * KIB, '1 MiB': MIB}
NO_POP = 'librdkafka cannot acknowledge single messages'
ROWS = {
    **sized('send', '', SIZES | {'64 KiB': 64 * KIB},
            {'100 B': 100, '8 KiB': 8 * KIB, '500 kB': 500_000, '1 MiB': MIB}),
    'send-sharding-key': Row('100 B, sharding key', 100, way='sharding-key'),
    'send-ordered': Row('100 B, sharding key, ordered', 100, way='ordered'),
    'send-unique-key': Row('100 B, unique keys', 100, way='unique-key'),
    'send-selector': Row('100 B, selector', 100, way='selector'),
    'send-delayed': Row('100 B, delayed', 100, way='delayed', no_kafka='it has no delayed messages'),
    'send-c-api': Row('100 B, C API', 100, client='c-api'),
    'send-blocking-1': Row('1 KiB, blocking', KIB, threads=1, ours=(ORBITMQ, ORBITMQ_UNSYNCED)),
    'send-blocking-32': Row('1 KiB, 32 blocking', KIB, threads=32),
    'send-transactional': Row('1 KiB, 32 blocking, transactional', KIB, way='transactional', threads=32,
                              no_kafka='its transactions have no half message and no check'),
    'send-java': Row('1 KiB, Java', KIB, 'random', client='java'),
    'send-grpc': Row('1 KiB, gRPC', KIB, 'random', client='grpc', no_kafka='it has no gRPC endpoint'),
    'send-cluster': Row('1 KiB, three replicas', KIB, ours=(CLUSTER,), no_kafka='only one broker is set up'),
    **sized('read', 'pull', SIZES, {'8 KiB': 8 * KIB, '1 MiB': MIB}),
    # librdkafka's counterpart to both is polling, which also keeps each partition's order.
    'read-push': Row('100 B, push', 100, read_way='push'),
    'read-ordered': Row('100 B, push, ordered', 100, read_way='ordered'),
    'read-pop': Row('1 KiB, pop', KIB, read_way='pop', backlog_count_max=100_000, no_kafka=NO_POP),
    'read-push-pop': Row('1 KiB, pop, push', KIB, read_way='push-pop', backlog_count_max=400_000,
                         no_kafka=NO_POP),
}
