# SPDX-License-Identifier: Apache-2.0
"""Compares two directories of golden files. Prints each difference, then `N passed, N failed`."""

import json
import os
import sys

sys.path.insert(1, f'{sys.path[0]}/..')

from golden import frame_shape, store_shape
from harness import Report


def differences(expected, actual, path=''):
    """Yields a line for each place where two values differ."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for key in sorted(set(expected) | set(actual)):
            if key not in actual:
                yield '%s/%s is missing' % (path, key)
            elif key not in expected:
                yield '%s/%s is new: %s' % (path, key, str(actual[key])[:200])
            else:
                yield from differences(expected[key], actual[key], '%s/%s' % (path, key))
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for at, pair in enumerate(zip(expected, actual)):
            yield from differences(*pair, '%s[%d]' % (path, at))
    elif expected != actual:
        yield '%s was %s, is %s' % (path, json.dumps(expected)[:400], json.dumps(actual)[:400])


def frame_shapes(directory):
    shapes = {}
    for name in sorted(os.listdir(os.path.join(directory, 'frames'))):
        if name.endswith('.bin'):
            with open(os.path.join(directory, 'frames', name), 'rb') as file:
                shapes['frames/' + name] = frame_shape.shape(name, file.read())
    return shapes


def load(directory):
    shapes = frame_shapes(directory)
    shapes.update(
        {
            'store/' + name: value
            for name, value in store_shape.shapes(os.path.join(directory, 'store')).items()
        }
    )
    return shapes


def compare(committed, fresh):
    """Counts each golden file as a case; returns the exit code."""
    expected, actual = load(committed), load(fresh)
    report = Report(quiet=True)
    for name in sorted(set(expected) | set(actual)):
        found = list(
            differences(
                {name: expected[name]} if name in expected else {},
                {name: actual[name]} if name in actual else {},
            )
        )
        report.expect(name, not found, '\n'.join(found))
    return report.finish()


if __name__ == '__main__':
    sys.exit(compare(sys.argv[1], sys.argv[2]))
