# SPDX-License-Identifier: Apache-2.0
"""Compares the endpoint's field tables with the protobuf schema in Apache's gRPC client for Java.

Both sides are parsed into {message: {field: (number, type)}} and {enum: {value: number}}. The tables may omit
messages, fields and values, but everything that they declare must match.
"""

import glob
import pathlib
import re
import zipfile

from harness import check
from interop import peers

HEADERS = pathlib.Path(peers.HERE).parent.parent / 'remoting' / 'grpc'
# The jar contains only Apache's own files. These two messages are Google's.
WELL_KNOWN = '''
message Timestamp { int64 seconds = 1; int32 nanos = 2; }
message Duration { int64 seconds = 1; int32 nanos = 2; }
'''
PROTO_TYPES = {'std::string': 'string', 'int32_t': 'int32', 'int64_t': 'int64', 'Bytes': 'bytes',
               'StringMap': 'map<string,string>', 'ProtoDuration': 'Duration'}


def blocks(text, opening):
    """Yields the name and body of each block. `opening` matches up to its brace and captures the name."""
    text = re.sub(r'//.*|/\*[\s\S]*?\*/', '', text)
    for match in re.finditer(opening + r'\s*\{', text):
        depth, end = 1, match.end()
        while depth:
            depth += {'{': 1, '}': -1}.get(text[end], 0)
            end += 1
        yield match[1], text[match.end():end - 1]


def value_name(enum, name):
    """Normalizes an enum value, so that FILTER_TYPE_UNSPECIFIED and Unspecified compare equal."""
    name = name.replace('_', '').lower()
    return 'unspecified' if name.endswith('unspecified') else name.removeprefix(enum.lower())


def parse_proto(text):
    field = r'(repeated\s+)?(map<[^>]*>|[\w.]+)\s+(\w+)\s*=\s*(\d+)'
    messages = {
        message: {name: (int(number), 'repeated ' * bool(repeated) + kind.replace(' ', '').split('.')[-1])
                  for repeated, kind, name, number in re.findall(field, body)}
        for message, body in blocks(text, r'\bmessage\s+(\w+)')}
    enums = {
        enum: {value_name(enum, name): int(number) for name, number in re.findall(r'(\w+)\s*=\s*(\d+)', body)}
        for enum, body in blocks(text, r'\benum\s+(\w+)')}
    return messages, enums


def proto_type(cxx):
    if wrapped := re.fullmatch(r'std::(optional|vector)<(.+)>', cxx):
        return 'repeated ' * (wrapped[1] == 'vector') + proto_type(wrapped[2])
    return PROTO_TYPES.get(cxx, cxx)


def parse_tables(text):
    messages, enums = {}, {}
    for struct, body in blocks(text, r'\bstruct\s+(\w+)'):
        declarations = re.findall(r'^\s*([\w:<>]+) (\w+)(?:\{\}| = .*)?;', body, re.M)
        members = {name: kind for kind, name in declarations}
        rows = re.findall(r'\bv\((\d+),\s*"(\w+)",\s*s\.(\w+)\)', body)
        # This also catches a line that the patterns do not recognize.
        check(sorted(members) == sorted(row[2] for row in rows) and len(rows) == body.count('v('),
              'the members and the table of %s differ' % struct, members, rows)
        for _, name, member in rows:
            check(name == member, '%s.%s is bound to the member %s' % (struct, name, member))
        messages[proto_type(struct)] = {
            name: (int(number), proto_type(members[name])) for number, name, _ in rows}
    for enum, body in blocks(text, r'\benum class (\w+) : int32_t'):
        rows = re.findall(r'\bk(\w+) = (\d+)', body)
        check(len(rows) == len(re.findall(r'\bk[A-Z]', body)), 'a value of %s has no number' % enum)
        enums[enum] = {value_name(enum, name): int(number) for name, number in rows}
    return messages, enums


def differences(tables, schema):
    return ['%s.%s is %s, but %s in the schema' % (owner, name, value, known.get(owner, {}).get(name))
            for declared, known in zip(parse_tables(tables), parse_proto(schema))
            for owner, values in declared.items()
            for name, value in values.items() if known.get(owner, {}).get(name) != value]


def compare(peer_directory):
    [path] = glob.glob(peer_directory + '/grpc/rocketmq-client-java-*.jar')
    with zipfile.ZipFile(path) as jar:
        schema = WELL_KNOWN + ''.join(
            jar.read('apache/rocketmq/v2/%s.proto' % name).decode() for name in ('definition', 'service'))
    tables = ''.join(header.read_text('utf-8') for header in sorted(HEADERS.glob('*schema.h')))
    check(not differences(tables, schema), 'the tables differ from the schema', *differences(tables, schema))
    # The comparison must notice a wrong number, type, name or enum value.
    for right, wrong in (('v(1, "messages"', 'v(2, "messages"'), ('int64_t offset', 'int32_t offset'),
                         ('recall_handle', 'recall_token'), ('kOk = 20000', 'kOk = 20001')):
        check(differences(tables.replace(right, wrong), schema), 'the comparison misses ' + wrong)
