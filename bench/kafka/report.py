# SPDX-License-Identifier: Apache-2.0
"""Turns the results of bench/compare_kafka into the tables of the manual."""

import pathlib
import re
import statistics

ROOT = pathlib.Path(__file__).resolve().parents[2]


def number(value):
    """Three significant digits."""
    value = float(f'{value:.3g}')
    return f'{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}'


def span(values):
    return f'{number(statistics.median(values))} ({number(min(values))} - {number(max(values))})'


def rate(sample):
    return sample['count'] / sample['seconds']


def compiler_seconds(threads):
    return sum(seconds for name, seconds in threads.items() if 'CompilerThre' in name)


def cpu_us(sample, side):
    """CPU time per message. It excludes the JIT compiler, which becomes idle in a long-running JVM."""
    return (sum(sample[side].values()) - compiler_seconds(sample[side])) * 1e6 / sample['count']


def compiler_percent(sample, side):
    return 100 * compiler_seconds(sample[side]) / sum(sample[side].values())


def summary(samples):
    return '; '.join(f'{command} {number(rate(sample))}/s, client {number(cpu_us(sample, "client"))} us, '
                     f'broker {number(cpu_us(sample, "broker"))} us' for command, sample in samples.items())


def cpu_cells(samples):
    return [span([cpu_us(sample, side) for sample in samples]) for side in ('client', 'broker')]


def throughput_cells(samples):
    return [span([rate(sample) for sample in samples]), *cpu_cells(samples)]


def latency_cells(samples):
    return [span([sample[key] / 1000 for sample in samples]) for key in ('p50_ns', 'p99_ns')]


def thread_cells(samples):
    """More connections spread the network threads' work over more cores, so only the others set the limit."""
    costs = {name: [sample['broker'].get(name, 0) * 1e6 / sample['count'] for sample in samples]
             for name in set().union(*(sample['broker'] for sample in samples))}
    network = [sum(run) for run in zip(*(costs.pop(name) for name in list(costs) if 'bk-io' in name))]
    busiest = max(costs, key=lambda name: statistics.median(costs[name]))
    return [number(statistics.median(network)), f'`{busiest}`', span(costs[busiest]),
            number(1e6 / statistics.median(costs[busiest]))]


def markdown(header, rows):
    lines = ['| ' + ' | '.join(cells) + ' |\n' for cells in (header, *rows)]
    return ''.join([lines[0], '|---' * len(header) + '|\n', *lines[1:]])


def tables(rows, results):
    """Returns {heading: Markdown table}. `rows` lists the (workload, system) pairs in order."""
    def table(command, columns, cells_of, selected):
        lines, previous = [], None
        for workload, system in selected:
            samples = [result[command] for result in results
                       if (result['workload'], result['system']) == (workload, system) and command in result]
            if samples:
                lines.append(['' if workload == previous else workload, system, *cells_of(samples)])
                previous = workload
        return markdown(['Workload', 'System', *columns], lines)

    throughput = ['Messages/s', 'Client CPU (µs)', 'Broker CPU (µs)']
    threads = ['Network thread (µs)', 'Busiest other thread', 'Its CPU (µs)', 'Limit (messages/s)']
    compiler = []
    for title, command in (('Sending', 'send'), ('Reading', 'read'), ('Latency', 'latency')):
        samples = [result[command] for result in results if 'Kafka' in result['system'] and command in result]
        if samples:
            compiler.append([title, *(span([compiler_percent(sample, side) for sample in samples])
                                      for side in ('client', 'broker'))])
    return {
        'Sending': table('send', throughput, throughput_cells, rows),
        'Reading': table('read', throughput, throughput_cells, rows),
        'Latency': table('latency', ['p50 (µs)', 'p99 (µs)'], latency_cells, rows),
        'Scaling limit': table('send', threads, thread_cells, [row for row in rows if 'OrbitMQ' in row[1]]),
        'Warm-up': markdown(['JIT compiler', 'Client CPU (%)', 'Broker CPU (%)'], compiler),
    }


def update_page(page, new_tables):
    """Replaces the first table after each heading."""
    text = page.read_text()
    for heading, table in new_tables.items():
        old = re.compile(r'(?m)(^\|.*\n)+').search(text, text.index(f'# {heading}\n'))
        text = text[:old.start()] + table + text[old.end():]
    page.write_text(text)
