#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Profiles the broker or the OrbitMQ SDK under load with perf, and renders a CPU flame graph as SVG.

    bench/flame_graph.py --build build/release --load send --out build/send.svg
    bench/flame_graph.py --folded stacks.txt --title "any stacks" --out picture.svg

Broker workloads: send (async flush, 8 x 64 in flight, 1 KiB), sync (the same with sync flush), pull (batches
of 32). SDK workloads, as in bench/sdk: sdk-send (1,000 in flight), sdk-consume.
`--text` prints the call tree instead. Width represents time; threads are at the bottom, and callees are above
their callers. Frames below the --least share are omitted, which keeps the SVG under 200 KiB. Requires perf
(Debian: linux-perf) and permission to use it (root, or kernel.perf_event_paranoid at most 1).
"""

import argparse
import collections
import html
import os
import pathlib
import re
import subprocess
import sys
import tempfile

sys.path.insert(1, f'{sys.path[0]}/../test')

import measure
from harness import free_ports, servers
from interop import peers

WIDTH, ROW, TOP = 1200, 17, 40
KERNEL, ORBITMQ, OTHER = '#e8a35c', '#7fb2e5', '#b5d99c'
LOADS = {
    'send': ('ASYNC_FLUSH', ['--mode', 'produce']),
    'sync': ('SYNC_FLUSH', ['--mode', 'produce']),
    'pull': ('ASYNC_FLUSH', ['--mode', 'consume', '--from', 'loop', '--backlog', '100000']),
}
# The mode, and messages per second of profiling. The rates exceed what the test machines achieve.
SDK_LOADS = {'sdk-send': ('async', 100_000), 'sdk-consume': ('consume', 150_000)}


class Node:
    def __init__(self):
        self.count = 0
        self.children = {}

    def add(self, frames, count):
        self.count += count
        if frames:
            self.children.setdefault(frames[0], Node()).add(frames[1:], count)


def drop_brackets(name, opening, closing):
    """Removes the outermost brackets and their contents."""
    out, depth = [], 0
    for at, char in enumerate(name):
        if char == opening:
            depth += 1
        elif char == closing and depth and name[at - 1] != '-':
            depth -= 1
        elif depth == 0:
            out.append(char)
    return ''.join(out)


def simplify(symbol):
    """Strips parameters, template arguments and the orbitmq namespace from a symbol."""
    symbol = re.sub(r'\+0x[0-9a-f]+$', '', symbol)
    symbol = symbol.replace('(anonymous namespace)::', '').replace('non-virtual thunk to ', '')
    symbol = re.sub(r'operator(<=>|<<|>>|<=|>=|<|>|\(\))', 'operator', symbol)
    symbol = drop_brackets(drop_brackets(drop_brackets(symbol, '<', '>'), '(', ')'), '{', '}')
    symbol = re.sub(r'\[abi:\w+\]|\s*\bconst\b', '', symbol).replace('orbitmq::', '')
    return symbol.split(' ')[-1] or symbol


def fold(script):
    """Folds the output of `perf script -F comm,ip,sym,dso` into {(thread, frame, ...): samples}."""
    stacks = collections.Counter()
    for block in script.split('\n\n'):
        lines = block.strip('\n').splitlines()
        if not lines:
            continue
        frames = []
        for line in lines[1:]:
            match = re.match(r'\s*[0-9a-f]+ (.*) \((.*)\)$', line)
            if not match or match.group(1) == '[unknown]':
                continue
            kind = 'k:' if '[kernel' in match.group(2) else ''
            frames.append(kind + simplify(match.group(1)))
        thread = re.sub(r'\d+$', '', lines[0].strip())
        stacks[(thread, *reversed(frames))] += 1
    return stacks


def tree_of(stacks):
    root = Node()
    for frames, count in stacks.items():
        root.add(list(frames), count)
    return root


def colour(name):
    if name.startswith('k:'):
        return KERNEL
    return ORBITMQ if '::' in name else OTHER


def draw(root, title, least):
    boxes, deepest = [], 0

    def place(node, name, x, depth):
        nonlocal deepest
        share = node.count / root.count
        if share < least:
            return
        deepest = max(deepest, depth)
        boxes.append((name, x, share, depth))
        for child_name, child in sorted(node.children.items()):
            place(child, child_name, x, depth + 1)
            x += child.count / root.count

    place(root, 'all', 0.0, 0)
    height = TOP + (deepest + 1) * ROW + 10
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
           f'viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="11">',
           f'<rect width="{WIDTH}" height="{height}" fill="#fff"/>',
           f'<text x="8" y="18" font-size="14">{html.escape(title)}</text>',
           '<text x="8" y="33" fill="#555">blue: OrbitMQ, orange: kernel, green: libraries and threads; '
           'hover for percentages</text>']
    for name, x, share, depth in boxes:
        left, width = x * WIDTH, share * WIDTH
        y = height - 10 - (depth + 1) * ROW
        label = name.removeprefix('k:')
        tooltip = html.escape(f'{label}: {share * 100:.1f} %')
        shown = max(width - 0.4, 0.2)
        out.append(f'<g><title>{tooltip}</title><rect x="{left:.1f}" y="{y}" width="{shown:.1f}" '
                   f'height="{ROW - 1}" fill="{colour(name)}"/>')
        max_chars = int(width / 6.8)
        if max_chars >= 4:
            text = label if len(label) <= max_chars else label.split('::')[-1]
            text = text if len(text) <= max_chars else text[: max_chars - 1] + '…'
            out.append(f'<text x="{left + 3:.1f}" y="{y + 12}">{html.escape(text)}</text>')
        out.append('</g>')
    out.append('</svg>')
    return '\n'.join(out) + '\n'


def text_tree(node, least, total, depth=0):
    lines = []
    for name, child in sorted(node.children.items(), key=lambda entry: -entry[1].count):
        share = child.count / total
        if share >= least:
            lines.append(f'{share * 100:5.1f} %  {"  " * depth}{name}')
            lines += text_tree(child, least, total, depth + 1)
    return lines


def perf_record(pid, seconds, data):
    """Samples the stacks of a process for `seconds`."""
    subprocess.run(['perf', 'record', '--call-graph', 'fp', '-F', '1997', '-o', data, '-p', str(pid), '--',
                    'sleep', str(seconds)], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    script = subprocess.run(['perf', 'script', '-i', data, '-F', 'comm,ip,sym,dso'], check=True,
                            capture_output=True, text=True).stdout
    return fold(script)


def record_sdk(options, work):
    """Samples an application that uses the SDK. The workload outlasts the profile and is then killed."""
    mode, rate = SDK_LOADS[options.load]
    build = str(options.build.resolve())
    with measure.standalone(build, os.path.join(work, 'data')) as (_, _, namesrv):
        client = peers.sdk(build, work).ready()
        try:
            load = {'namesrv': namesrv, 'topic': 'load', 'group': 'load',
                    'count': rate * options.seconds, 'width': 1000}
            # Produces the messages to consume, or warms up the producer.
            client.run('load', mode='async', linger_ms=1, seconds=600, **load)
            client.begin('load', mode=mode, **load)
            return perf_record(client.pid, options.seconds, os.path.join(work, 'perf.data'))
        finally:
            client.kill()


def record(options, work):
    """Samples the broker, or the SDK application, under the selected workload."""
    if options.load in SDK_LOADS:
        return record_sdk(options, work)
    flush, args = LOADS[options.load]
    port = free_ports(4) + 2
    directory = os.path.join(work, 'broker')
    servers.write_properties(os.path.join(directory, 'broker.conf'), {
        'listenPort': port, 'bindAddress': '127.0.0.1', 'brokerIP1': '127.0.0.1', 'flushDiskType': flush,
        'storePathRootDir': 'store', 'brokerName': 'broker-a'})
    bins = options.build.resolve() / 'bin'
    program = servers.launch('broker', [str(bins / 'mqbroker'), '-c', 'broker.conf'], directory)
    perf = [str(bins / 'mqperf'), '--broker', f'127.0.0.1:{port}', '--broker-name', 'broker-a',
            '--warmup-seconds', '0']
    data = os.path.join(work, 'perf.data')
    try:
        program.await_boot()
        subprocess.run([*perf, '--mode', 'produce', '--count', '200000'], check=True,
                       stdout=subprocess.DEVNULL)
        with subprocess.Popen([*perf, *args, '--seconds', str(options.seconds + 1)],
                              stdout=subprocess.DEVNULL) as load:
            stacks = perf_record(program.pid, options.seconds, data)
            load.wait()
            return stacks
    finally:
        program.kill()


def read_folded(path):
    stacks = collections.Counter()
    for line in path.read_text().splitlines():
        frames, _, count = line.rpartition(' ')
        stacks[tuple(frames.split(';'))] += int(count)
    return stacks


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--build', type=pathlib.Path, help='build directory containing bin/')
    parser.add_argument('--load', choices=[*LOADS, *SDK_LOADS], default='send')
    parser.add_argument('--folded', type=pathlib.Path, help='file of `frame;frame;frame count` lines')
    parser.add_argument('--seconds', type=int, default=5)
    parser.add_argument('--title')
    parser.add_argument('--least', type=float, default=0.003, help='smallest fraction of samples to show')
    parser.add_argument('--text', action='store_true', help='print the call tree')
    parser.add_argument('--out', type=pathlib.Path)
    options = parser.parse_args()
    if not options.folded and not options.build:
        parser.error('either --build or --folded is required')
    if options.folded:
        stacks = read_folded(options.folded)
    else:
        with tempfile.TemporaryDirectory() as work:
            stacks = record(options, work)
    root = tree_of(stacks)
    if root.count == 0:
        print('no samples', file=sys.stderr)
        return 1
    program = 'application' if options.load in SDK_LOADS else 'mqbroker'
    title = options.title or f'{program}, {options.load}: {root.count} samples of CPU time'
    if options.text or not options.out:
        print('\n'.join(text_tree(root, options.least, root.count)))
    if options.out:
        options.out.parent.mkdir(parents=True, exist_ok=True)
        options.out.write_text(draw(root, title, options.least))
    return 0


if __name__ == '__main__':
    sys.exit(main())
