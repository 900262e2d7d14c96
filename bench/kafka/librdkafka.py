# SPDX-License-Identifier: Apache-2.0
"""Downloads librdkafka from conda-forge and compiles its load generator. The build needs neither."""

import os
import pathlib
import subprocess

from harness.downloads import install_from_conda

VERSION = '2.14.1'
HERE = pathlib.Path(__file__).resolve().parent
SOURCES = [HERE / name for name in ('rdkafka_load.cc', 'load.cc', 'messages.cc')]


def load_program(peers: pathlib.Path) -> pathlib.Path:
    prefix, search_path = peers / f'librdkafka-{VERSION}', os.environ['PATH']
    install_from_conda(prefix, f'librdkafka={VERSION}')
    os.environ['PATH'] = search_path  # The programs of the library's dependencies must not hide the system's.
    program = prefix / 'rdkafka_load'
    changed = max(path.stat().st_mtime for path in (*SOURCES, *HERE.glob('*.h')))
    if not program.exists() or program.stat().st_mtime < changed:
        subprocess.run([os.environ.get('CXX', 'c++'), '-std=c++23', '-O2', '-DNDEBUG', '-Wall', '-Wextra',
                        f'-I{HERE.parents[1]}', f'-isystem{prefix}/include', *SOURCES, '-o', program,
                        prefix / 'lib/librdkafka.so', f'-Wl,-rpath,{prefix}/lib'], check=True)
    return program
