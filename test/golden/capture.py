# SPDX-License-Identifier: Apache-2.0
"""Captures all golden files from Apache 5.5.0 into a directory. Called by capture.sh."""

import argparse
import json
import os
import shutil
import sys
import tempfile

sys.path.insert(1, f'{sys.path[0]}/..')

from golden.frame_session import FrameSession
from golden.store_session import StoreSession
from interop import peers


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--peers', required=True, help='directory populated by peers.sh')
    parser.add_argument('--out', required=True, help='output directory for frames/ and store/')
    options = parser.parse_args()
    peers.install(options.peers)
    work = tempfile.mkdtemp(prefix='orbitmq-golden-')
    try:
        fresh = os.path.join(work, 'out')
        capture(os.path.abspath(options.peers), work, fresh)
        # Replace the existing files only after a complete capture.
        os.makedirs(options.out, exist_ok=True)
        for part in ('frames', 'store'):
            target = os.path.join(options.out, part)
            shutil.rmtree(target, ignore_errors=True)
            shutil.copytree(os.path.join(fresh, part), target)
    finally:
        shutil.rmtree(work, ignore_errors=True)


def capture(directory, work, out):
    os.makedirs(os.path.join(out, 'frames'))
    frames = FrameSession(directory, work, out)
    store = StoreSession(directory, work, out, frames.save)
    try:
        store.run()
        frames.run()  # Overlaps with the slow shutdown of the store session's broker.
        store.collect()
    finally:
        store.close()
    manifest = sorted(frames.manifest, key=lambda entry: entry['file'])
    with open(os.path.join(out, 'frames', 'manifest.json'), 'w') as file:
        json.dump(manifest, file, indent=1)
        file.write('\n')


if __name__ == '__main__':
    main()
