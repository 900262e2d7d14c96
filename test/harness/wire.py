# SPDX-License-Identifier: Apache-2.0
"""A minimal implementation of the remoting protocol and the record format, for tests.

It is deliberately independent of the C++ code, so that a mistake there is not repeated here.
"""

import base64
import hmac
import itertools
import json
import socket
import struct
import time
import zlib

from .waiting import TIMEOUT, attempts, until

JSON, BINARY = 0, 1
LANGUAGES = {'JAVA': 0, 'CPP': 1, 'DOTNET': 2, 'PYTHON': 3}
MAGIC_V1, MAGIC_V2, MAGIC_BLANK = 0xDAA320A7, 0xDAA320AB, 0xCBD43194
SERVICE_NOT_AVAILABLE = 14
_opaque = itertools.count(1)
credentials = None  # An (access key, secret key) pair with which this process signs unsigned requests.
default_trust = None  # The SSLContext of the connections that are not given one.


class Frame:
    """One decoded command. `raw` holds its bytes, including the length prefix."""

    def __init__(self, raw):
        self.raw = raw
        total, word = struct.unpack('>iI', raw[:8])
        if total + 4 != len(raw):
            raise ValueError('the frame declares %d bytes but has %d' % (total, len(raw) - 4))
        self.serialize, length = word >> 24, word & 0xFFFFFF
        self.header = raw[8 : 8 + length]
        self.body = raw[8 + length :]
        if self.serialize == JSON:
            fields = json.loads(self.header)
            self.code, self.flag = fields['code'], fields.get('flag', 0)
            self.opaque, self.version = fields.get('opaque'), fields.get('version')
            self.language, self.remark = fields.get('language'), fields.get('remark')
            self.ext = fields.get('extFields') or {}
            self.others = sorted(fields)
        else:
            self._binary()

    def _binary(self):
        header = self.header
        self.code, language, self.version, self.opaque, self.flag, size = struct.unpack(
            '>hBhiii', header[:17]
        )
        names = {number: name for name, number in LANGUAGES.items()}
        self.language = names.get(language, str(language))
        at = 17 + size
        self.remark = header[17:at].decode() if size else None
        end = at + 4 + struct.unpack('>i', header[at : at + 4])[0]
        at, self.ext, self.others = at + 4, {}, ['binary']
        while at < end:
            size = struct.unpack('>h', header[at : at + 2])[0]
            key, at = header[at + 2 : at + 2 + size].decode(), at + 2 + size
            size = struct.unpack('>i', header[at : at + 4])[0]
            self.ext[key], at = header[at + 4 : at + 4 + size].decode(), at + 4 + size

    @property
    def is_response(self):
        return bool(self.flag & 1)

    def __repr__(self):
        return 'Frame(code=%s flag=%s ext=%s remark=%s body=%r)' % (
            self.code,
            self.flag,
            self.ext,
            self.remark,
            self.body[:200],
        )


def signed(ext, body, access_key, secret):
    """Returns the fields with an ACL 2.0 signature. `secret` is bytes."""
    fields = dict(ext or {}, AccessKey=access_key)
    content = ''.join(str(fields[key]) for key in sorted(fields)).encode() + body
    digest = hmac.digest(secret, content, 'sha1')
    return dict(fields, Signature=base64.b64encode(digest).decode())


def encode(code, ext=None, body=b'', flag=0, opaque=None, version=513, language='CPP', binary=False):
    """Returns the encoded command and its opaque (request id)."""
    opaque = next(_opaque) if opaque is None else opaque
    if credentials and 'Signature' not in (ext or {}):
        ext = signed(ext, body, credentials[0], credentials[1].encode())
    if binary:
        fields = b''
        for key, value in (ext or {}).items():
            key, value = key.encode(), str(value).encode()
            fields += struct.pack('>h', len(key)) + key + struct.pack('>i', len(value)) + value
        header = struct.pack('>hBhii', code, LANGUAGES[language], version, opaque, flag)
        header += struct.pack('>ii', 0, len(fields)) + fields
    else:
        fields = {'code': code, 'flag': flag, 'language': language, 'opaque': opaque, 'version': version}
        if ext is not None:
            fields['extFields'] = {key: str(value) for key, value in ext.items()}
        header = json.dumps(fields, separators=(',', ':'), ensure_ascii=False).encode()
    kind = BINARY if binary else JSON
    return struct.pack('>iI', 4 + len(header) + len(body), kind << 24 | len(header)) + header + body, opaque


def split_frames(stream):
    """Returns the complete frames at the start of `stream`, and the remaining bytes."""
    frames, at = [], 0
    while len(stream) - at >= 4:
        size = 4 + struct.unpack('>i', stream[at : at + 4])[0]
        if len(stream) - at < size:
            break
        frames.append(bytes(stream[at : at + size]))
        at += size
    return frames, stream[at:]


class Connection:
    """A raw connection to one server. Not thread-safe."""

    def __init__(self, address, timeout=5.0, trust=None):
        """`trust`: an SSLContext, for servers that enforce TLS."""
        host, port = address.rsplit(':', 1)
        self._socket = socket.create_connection((host.strip('[]'), int(port)), timeout)
        if trust := trust or default_trust:
            self._socket = trust.wrap_socket(self._socket, server_hostname=host.strip('[]'))
        self._rest = b''
        self.pushed = []

    def read(self, timeout=10.0):
        end = time.monotonic() + timeout
        while True:
            frames, _ = split_frames(self._rest)
            if frames:
                self._rest = self._rest[len(frames[0]) :]
                return Frame(frames[0])
            self._socket.settimeout(max(0.01, end - time.monotonic()))
            piece = self._socket.recv(65536)
            if not piece:
                raise EOFError('the server closed the connection')
            self._rest += piece

    def call(self, code, ext=None, body=b'', timeout=10.0, **options):
        """Sends a request and returns its response. Other frames received meanwhile go to `pushed`."""
        frame, opaque = encode(code, ext, body, **options)
        self.last_request = frame
        self._socket.sendall(frame)
        end = time.monotonic() + timeout
        while True:
            reply = self.read(max(0.01, end - time.monotonic()))
            if reply.is_response and reply.opaque == opaque:
                return reply
            self.pushed.append(reply)

    def write(self, data, timeout=60.0):
        """Sends raw bytes without waiting for a response."""
        self._socket.settimeout(timeout)
        self._socket.sendall(data)

    def pipeline(self, requests, window=500, timeout=60.0):
        """Sends (code, ext, body) requests, `window` at a time, and yields their responses in any order."""
        requests = iter(requests)
        while batch := [encode(*request)[0] for request in itertools.islice(requests, window)]:
            self.write(b''.join(batch), timeout)
            pending = len(batch)
            while pending:
                piece = self._socket.recv(1 << 20)
                if not piece:
                    raise EOFError('the server closed the connection')
                frames, self._rest = split_frames(self._rest + piece)
                responses = [frame for frame in map(Frame, frames) if frame.is_response]
                pending -= len(responses)
                yield from responses

    def close(self):
        self._socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def java_hash(text):
    """Java's String.hashCode: a signed 32-bit hash over UTF-16 code units."""
    units = text.encode('utf-16-be')
    value = 0
    for at in range(0, len(units), 2):
        value = (31 * value + (units[at] << 8 | units[at + 1])) & 0xFFFFFFFF
    return value - (1 << 32) if value >> 31 else value


def crc(body):
    return zlib.crc32(body) & 0x7FFFFFFF


def properties(pairs):
    return ''.join('%s\x01%s\x02' % pair for pair in pairs.items())


def parse_properties(raw):
    pairs = (piece.split(b'\x01', 1) for piece in raw.split(b'\x02') if b'\x01' in piece)
    return {key.decode(): value.decode('utf-8', 'replace') for key, value in pairs}


def parse_records(stream):
    """Parses the records of a log or pull body up to a filler or the end. Returns (records, bytes used)."""
    records, at = [], 0
    while at + 8 <= len(stream):
        size, magic = struct.unpack('>iI', stream[at : at + 8])
        if magic not in (MAGIC_V1, MAGIC_V2):
            break
        if size < 91 or at + size > len(stream):
            raise ValueError('the record at %d declares %d bytes; %d remain' % (at, size, len(stream) - at))
        records.append(parse_record(stream[at : at + size]))
        at += size
    return records, at


def parse_record(raw):
    record = {'size': len(raw), 'magic': '%08X' % struct.unpack('>I', raw[4:8])[0]}
    fields = ('crc', 'queueId', 'flag', 'queueOffset', 'physicalOffset', 'sysFlag')
    record.update(zip(fields, struct.unpack('>iiiqqi', raw[8:40])))
    record['bornTimestamp'], at = struct.unpack('>q', raw[40:48])[0], 48
    record['bornHost'], at = _host(raw, at, record['sysFlag'] & 16)
    record['storeTimestamp'], at = struct.unpack('>q', raw[at : at + 8])[0], at + 8
    record['storeHost'], at = _host(raw, at, record['sysFlag'] & 32)
    record['reconsumeTimes'], record['preparedOffset'], size = struct.unpack('>iqi', raw[at : at + 16])
    record['body'], at = raw[at + 16 : at + 16 + size], at + 16 + size
    if record['magic'] == '%08X' % MAGIC_V2:
        size, at = struct.unpack('>h', raw[at : at + 2])[0], at + 2
    else:
        size, at = raw[at], at + 1
    record['topic'], at = raw[at : at + size].decode(), at + size
    size, at = struct.unpack('>h', raw[at : at + 2])[0], at + 2
    record['properties'] = parse_properties(raw[at : at + size])
    if at + size != len(raw):
        raise ValueError(
            'record of %s has %d bytes after its properties' % (record['topic'], len(raw) - at - size)
        )
    return record


def _host(raw, at, is_v6):
    family, size = (socket.AF_INET6, 16) if is_v6 else (socket.AF_INET, 4)
    host = socket.inet_ntop(family, raw[at : at + size])
    return '%s:%d' % (host, struct.unpack('>i', raw[at + size : at + size + 4])[0]), at + size + 4


def pull_header(topic, group, queue=0, offset=0, count=32, **changes):
    """Returns the header of a PULL_MESSAGE (11) that carries its subscription and does not long-poll."""
    header = {'consumerGroup': group, 'topic': topic, 'queueId': queue, 'queueOffset': offset}
    header.update({'maxMsgNums': count, 'sysFlag': 4, 'commitOffset': 0, 'suspendTimeoutMillis': 0})
    return {**header, 'subscription': '*', 'subVersion': 0, 'expressionType': 'TAG', **changes}


def send_request(topic, body, pairs, **changes):
    """Returns a SEND_MESSAGE (10) to queue 0 with these properties, as (code, ext, body)."""
    header = {'producerGroup': 'P', 'topic': topic, 'defaultTopic': 'TBW102', 'defaultTopicQueueNums': 1}
    header.update(queueId=0, sysFlag=0, bornTimestamp=1, flag=0, properties=properties(pairs))
    return 10, {**header, **changes}, body


def send(connection, topic, body, pairs, **changes):
    """Sends one message; returns the reply."""
    return connection.call(*send_request(topic, body, pairs, **changes))


def heartbeat_request(client_id, groups, topic):
    """Returns the HEART_BEAT (34) of a push consumer in these groups, as (code, ext, body)."""
    subscription = {'topic': topic, 'subString': '*', 'expressionType': 'TAG', 'subVersion': 1}
    consumers = [
        {
            'groupName': group,
            'consumeType': 'CONSUME_PASSIVELY',
            'messageModel': 'CLUSTERING',
            'subscriptionDataSet': [subscription],
        }
        for group in groups
    ]
    return 34, {}, json.dumps({'clientID': client_id, 'consumerDataSet': consumers}).encode()


def read(connection, code, header):
    """Sends a request, and repeats it as clients do while it has to wait for tiered storage."""
    for _ in attempts(TIMEOUT, 0.1):
        reply = connection.call(code, header)
        if reply.code != SERVICE_NOT_AVAILABLE or 'tiered storage' not in (reply.remark or ''):
            return reply
    raise AssertionError('request %d %s keeps failing: %s' % (code, header, reply.remark))


def runtime_info(connection):
    """Returns the table of GET_BROKER_RUNTIME_INFO (28)."""
    return json.loads(connection.call(28).body)['table']


def await_dispatch(connection):
    """Waits until the broker's queues have caught up with its log; it acknowledges a message before that."""
    until(lambda: runtime_info(connection)['dispatchBehindBytes'] == '0',
          what='the log is dispatched', interval=0.01)


def read_queue(connection, topic, group, queue=0, at=0):
    """Returns all records of a queue from the offset `at`."""
    records = []
    while True:
        reply = read(connection, 11, pull_header(topic, group, queue, at))
        if reply.code != 0 and int(reply.ext['nextBeginOffset']) <= at:
            return records
        records += parse_records(reply.body)[0]
        at = int(reply.ext['nextBeginOffset'])


def create_topic(connection, topic, queues, **more):
    """Sends UPDATE_AND_CREATE_TOPIC as Java's mqadmin does; returns the reply."""
    return connection.call(
        17,
        {
            'topic': topic,
            'defaultTopic': 'TBW102',
            'readQueueNums': queues,
            'writeQueueNums': queues,
            'perm': 6,
            'topicFilterType': 'SINGLE_TAG',
            'topicSysFlag': 0,
            'order': 'false',
            **more,
        },
    )


def batch(messages):
    """Encodes pairs of a body and its properties as a batch body."""
    encoded = b''
    for body, pairs in messages:
        text = properties(pairs).encode()
        rest = body + struct.pack('>h', len(text)) + text
        encoded += struct.pack('>5i', 20 + len(rest), 0, 0, 0, len(body)) + rest
    return encoded


def parse_batch(body):
    """Parses a batch body into messages, each with size, magic, crc, flag, body and properties."""
    messages, at = [], 0
    while at < len(body):
        size, magic, body_crc, flag, length = struct.unpack('>iiiii', body[at : at + 20])
        text = body[at + 20 : at + 20 + length]
        start = at + 22 + length
        length = struct.unpack('>h', body[start - 2 : start])[0]
        messages.append(
            {
                'size': size,
                'magic': magic,
                'crc': body_crc,
                'flag': flag,
                'body': text,
                'properties': parse_properties(body[start : start + length]),
            }
        )
        at += size
    return messages
