# SPDX-License-Identifier: Apache-2.0
"""Runs a fresh capture and compares it with the committed golden files. Each file counts as one test."""

import argparse
import os
import subprocess
import sys
import tempfile

sys.path.insert(1, f'{sys.path[0]}/..')

from golden import compare

HERE = os.path.dirname(os.path.abspath(__file__))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--peers', required=True, help="directory for Apache's servers and clients")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix='orbitmq-golden-') as fresh:
        captured = subprocess.run(
            [os.path.join(HERE, 'capture.sh'), fresh],
            timeout=900,
            check=False,
            env=dict(os.environ, ORBITMQ_PEERS=os.path.abspath(options.peers)),
        )
        if captured.returncode != 0:
            print('the capture failed\n0 passed, 1 failed')
            return 1
        return compare.compare(HERE, fresh)


if __name__ == '__main__':
    sys.exit(main())
