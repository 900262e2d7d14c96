# SPDX-License-Identifier: Apache-2.0
"""Turns the results of bench/compare_kafka into the tables of the manual."""

import pathlib
import re
import statistics

from rows import KAFKA, KAFKA_SYNCED, ROWS

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / 'docs/reference/kafka-performance.md'
STEADY_PAGE = ROOT / 'docs/reference/replicated-latency.md'
SCALING_ROWS = ('send-100b', 'send-unique-key', 'send-1kib', 'send-blocking-32', 'send-cluster')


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
    if 'limits' in samples:
        return '; '.join(f'{title} {number(value)}' for title, value in samples['limits'].items())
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


def samples_of(results, name, system):
    return [result[ROWS[name].command] for result in results
            if (result['workload'], result['system']) == (name, system)]


def throughput_lines(row, by_system):
    """The last column divides the median rate of the first system, which is OrbitMQ, by that of a peer."""
    medians = {system: statistics.median(map(rate, samples)) for system, samples in by_system.items()}
    ours = medians.get(row.ours[0])
    for system, samples in by_system.items():
        ratio = number(ours / medians[system]) if ours and system not in row.ours else ''
        yield [system, *throughput_cells(samples), ratio]
    if row.no_kafka:
        yield ['Kafka', f'No counterpart: {row.no_kafka}', '', '', '']


def latency_lines(_, by_system):
    return ([system, *latency_cells(samples)] for system, samples in by_system.items())


def thread_lines(row, by_system):
    return ([system, *thread_cells(samples)] for system, samples in by_system.items() if system in row.ours)


def compiler_lines(results):
    shares = {"Kafka's broker": [compiler_percent(sample, 'broker') for name in ROWS
                                 for system in (KAFKA, KAFKA_SYNCED)
                                 for sample in samples_of(results, name, system)],
              'Java clients': [compiler_percent(result['send'], 'client') for result in results
                               if result['workload'] in ('send-java', 'send-grpc')]}
    return ([title, span(values)] for title, values in shares.items() if values)


def limit_lines(results):
    runs = [result['limits'] for result in results if 'limits' in result]
    return ([title, span([run[title] for run in runs])] for title in (runs[0] if runs else ()))


def tables(pairs, results):
    """Returns {heading: Markdown table}. `pairs` lists the selected rows' names and systems in order."""
    results = [result for result in results if (result['workload'], result['system']) in pairs]

    def table(columns, lines_of, is_shown):
        lines = []
        for name, row in ROWS.items():
            by_system = {system: found for system in row.systems
                         if (found := samples_of(results, name, system))}
            if by_system and is_shown(name, row):
                lines += [['' if at else row.title, *line]
                          for at, line in enumerate(lines_of(row, by_system))]
        return markdown(['Workload', 'System', *columns], lines)

    throughput = ['Messages/s', 'Client CPU (µs)', 'Broker CPU (µs)', 'OrbitMQ ÷ this']
    threads = ['Network thread (µs)', 'Busiest other thread', 'Its CPU (µs)', 'Limit (messages/s)']
    return {
        'Sending': table(throughput, throughput_lines, lambda _, row: not row.read_way),
        'Reading': table(throughput, throughput_lines, lambda _, row: row.read_way),
        'Latency': table(['p50 (µs)', 'p99 (µs)'], latency_lines, lambda _, row: row.threads),
        'Scaling limit': table(threads, thread_lines, lambda name, _: name in SCALING_ROWS),
        'Limits of the machine': markdown(['Limit', 'Value'], limit_lines(results)),
        'Warm-up': markdown(['JIT compiler', 'Share of the CPU time (%)'], compiler_lines(results)),
    }


def update_page(page, new_tables):
    """Replaces the first table after each heading. A missing section is added before the method."""
    text = page.read_text()
    for heading, table in new_tables.items():
        if f'# {heading}\n' not in text:
            text = text.replace('\n## Method\n', f'\n## {heading}\n\n{table}\n## Method\n')
        old = re.compile(r'(?m)(^\|.*\n)+').search(text, text.index(f'# {heading}\n'))
        text = text[:old.start()] + table + text[old.end():]
    page.write_text(text)
