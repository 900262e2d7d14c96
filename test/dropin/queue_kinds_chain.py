# SPDX-License-Identifier: Apache-2.0
"""Store handovers with light message queues and a topic of type BatchCQ."""

import collections
import glob
import os
import pathlib
import struct
import subprocess

from dropin.chains import APACHE, ORBITMQ, Chain
from dropin.store_broker import StoreBroker
from harness import check, until, wire

CONF = {'enableLmq': 'true', 'enableMultiDispatch': 'true', 'mapperFileSizeBatchConsumeQueue': 46 * 7}
LIGHT = ('%LMQ%a', '%LMQ%home%+%')
READERS = (('%LMQ%a', '%LMQ%device'), ('Batches', 'G'))
STAGES = ((ORBITMQ, StoreBroker.kill), (APACHE, StoreBroker.kill), (ORBITMQ, StoreBroker.stop))


def entry(body):
    return struct.pack('>5i', 22 + len(body), 0, 0, 0, len(body)) + body + b'\0\0'


class QueueKindsChain(Chain):
    def steps(self):
        self.sent, self.committed = collections.defaultdict(list), 0
        store = self.context.directory(self.name) + '/store'
        for number, (kind, end) in enumerate(STAGES, 1):
            broker, prefix = StoreBroker(self.context, kind, store, CONF), '%s (%d) ' % (kind, number)
            self.step(prefix + 'starts', broker.start)
            self.step(prefix + 'continues the inherited queues and offsets', self._resume, broker)
            self.step(prefix + 'exits: ' + end.__name__, end, broker)
        self.step('mqstore detects corruption and rebuilds identical queue files', self._repair, store)

    def _resume(self, broker):
        with broker.connect() as link:
            if not self.sent:
                wire.create_topic(link, 'Batches', 1, attributes='+queue.type=BatchCQ')
            for at in range(12):
                self._send(link, at)
            for topic, bodies in self.sent.items():
                until(lambda: self._read(link, topic) == bodies, 20, 'all messages are in ' + topic)
            for topic, group in READERS:
                where = {'topic': topic, 'consumerGroup': group, 'queueId': 0}
                found = link.call(14, where).ext.get('offset')
                check(found == str(self.committed), 'wrong offset for ' + group, found)
                check(
                    link.call(15, {**where, 'commitOffset': self.committed + 5}).code == 0,
                    'the offset commit failed',
                )
        self.committed += 5
        broker.await_saved('lmqConsumerOffset.json', self._has_offsets)

    def _has_offsets(self, file):
        found = {file['lmqOffsetTable']['%LMQ%a@%LMQ%device'], *file['offsetTable']['Batches@G'].values()}
        return found == {self.committed}

    def _send(self, link, at):
        offset = len(self.sent['Batches'])
        bodies = [b'%d' % (offset + i) * 900 for i in range(1 + at % 4)]
        if len(bodies) == 1:
            reply = wire.send(link, 'Batches', bodies[0], {'TAGS': 'single'})
        else:
            reply = wire.send(link, 'Batches', b''.join(map(entry, bodies)), {'UNIQ_KEY': 'K'}, batch='true')
            check(
                reply.ext.get('batchUniqId') == 'K', 'not stored as an inner batch', reply.ext, reply.remark
            )
        check(reply.ext.get('queueOffset') == str(offset), 'not at offset %d' % offset, reply.ext)
        self.sent['Batches'] += bodies
        queues = LIGHT[: 1 + at % 2]
        reply = wire.send(link, 'Parent', bodies[0], {'INNER_MULTI_DISPATCH': ','.join(queues), 'TAGS': 't'})
        check(reply.code == 0, 'a send failed', reply.remark)
        for topic in ('Parent', *queues):
            self.sent[topic].append(bodies[0])

    def _read(self, link, topic):
        bodies = []
        while (reply := link.call(11, wire.pull_header(topic, 'G', offset=len(bodies)))).code == 0:
            for record in wire.parse_records(reply.body)[0]:
                inner = wire.parse_batch(record['body']) if record['sysFlag'] & 0x40 else [record]
                bodies += [message['body'] for message in inner]
            check(
                reply.ext['nextBeginOffset'] == str(len(bodies)), 'wrong next offset in ' + topic, reply.ext
            )
        return bodies

    def _mqstore(self, succeeds, *words):
        command = [os.path.join(self.context.build, 'bin', 'mqstore'), *words]
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        check((result.returncode == 0) == succeeds, ' '.join(words), result.stdout, result.stderr)

    def _queue_files(self, store):
        patterns = ('/batchconsumequeue/Batches/0/*', '/consumequeue/%LMQ%*/0/*')
        paths = [pathlib.Path(path) for pattern in patterns for path in sorted(glob.glob(store + pattern))]
        return {path: path.read_bytes() for path in paths}

    def _repair(self, store):
        self._mqstore(True, 'verify', store)
        before = self._queue_files(store)
        paths = list(before)
        # Corrupt the size in a light queue entry, then the first offset in a batch queue entry.
        for path, at in ((paths[-1], 10), (paths[1], 34)):
            paths[-1].write_bytes(before[paths[-1]])
            path.write_bytes(before[path][:at] + b'\x7f' + before[path][at + 1 :])
            self._mqstore(False, 'verify', store)
        self._mqstore(True, 'repair', store, '--yes')
        check(self._queue_files(store) == before, 'the rebuilt queue files differ from the original ones')
