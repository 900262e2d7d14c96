#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Redraws the charts in docs/images from the tables of the performance pages.

    bench/draw_charts.py [FILE_NAME...]             default: all charts
    bench/draw_charts.py --soak SAMPLES IMAGE...    plot the samples.csv of a soak campaign, as SVG or PNG
    bench/draw_charts.py --steady RESULTS IMAGE...  plot the steady-results.jsonl of bench/compare_kafka

Run it after updating a table. It needs the Debian package python3-matplotlib.
"""

import csv
import json
import pathlib
import re
import statistics
import sys

try:
    import matplotlib
    from matplotlib.figure import Figure
except ImportError:
    sys.exit("error: Matplotlib is missing; run: apt-get install python3-matplotlib")

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/reference/performance.md"
KAFKA_PAGE = ROOT / "docs/reference/kafka-performance.md"
COLOURS = {"OrbitMQ": "#1f6feb", "OrbitMQ, no sync": "#79b8ff", "Apache": "#8c959f",
           "Kafka, no sync": "#8c959f", "Kafka, sync": "#57606a"}
CURVE_COLOURS = {"OrbitMQ": COLOURS["OrbitMQ"], "Kafka": "#57606a", "Apache RocketMQ": "#d97706"}
# File name -> the rows that it shows, by the beginning of their first cell.
CHARTS = {
    "throughput.svg": ["Send, async flush (", "Send, sync flush (", "Transactions (", "Pull (",
                       "Pop, one ack per message (", "Pop, one ack per batch ("],
    "kafka.svg": ["Sending 100 B (", "Sending 1 KiB (", "Sending 8 KiB (", "Sending 1 KiB, blocking (",
                  "Reading 100 B (", "Reading 1 KiB ("],
}
SOAK_PANELS = {"memory_mib": "Memory without mapped files (MiB)", "descriptors": "File descriptors",
               "threads": "Threads", "files": "Files and directories", "disk_mib": "Disk space (MiB)",
               "deleted_mib": "Log deleted by retention (MiB)"}
CELL = r" ([\d,.]+) \(([\d,.]+) - ([\d,.]+)\) \|"


def read_table():
    """Row title -> {broker: (median, min, max) as text}."""
    # The comparison with NATS has rows with the same titles.
    section = re.search(r"(?s)## Compared with Apache RocketMQ\n(.*?)\n#", PAGE.read_text())[1]
    rows = re.findall(rf"(?m)^\| ([^|]+) \|{CELL}{CELL}", section)
    return {row[0]: {"OrbitMQ": row[1:4], "Apache": row[4:7]} for row in rows}


def read_kafka_tables():
    """Like read_table(). These tables have a row for each broker, and name a workload only in its first."""
    table = {}
    for heading, section in re.findall(r"(?s)## (Sending|Reading)\n(.*?)(?=\n#)", KAFKA_PAGE.read_text()):
        for workload, broker, *rate in re.findall(rf"(?m)^\| ([^|]*) \| ([^|]+) \|{CELL}", section):
            if workload:
                results = table[f"{heading} {workload} (messages/s)"] = {}
            if broker in COLOURS:
                results[broker] = rate
    return table


def draw(name, rows):
    """One panel per row, each with its own scale. The whiskers show the range of the runs."""
    figure = Figure(figsize=(8, 0.4 * sum(len(results) for _, results in rows)), layout="constrained")
    for axes, (title, results) in zip(figure.subplots(len(rows)), rows):
        numbers = [[float(text.replace(",", "")) for text in result] for result in results.values()]
        for (broker, texts), (median, low, high) in zip(results.items(), numbers):
            axes.barh(broker, median, color=COLOURS[broker], xerr=[[median - low], [high - median]],
                      error_kw={"linewidth": 0.8, "capsize": 2})
            axes.annotate(texts[0], (high, broker), xytext=(6, 0), textcoords="offset points", va="center")
        better = "higher" if "/s)" in title else "lower"
        axes.set_title(f"{title}, {better} is better", loc="left", fontsize=10, fontweight="bold", pad=3)
        axes.set(xlim=(0, 1.14 * max(high for _, _, high in numbers)), xticks=[], frame_on=False)
        axes.invert_yaxis()
        axes.tick_params(length=0)
    save(figure, ROOT / "docs/images" / name)


def draw_soak(samples_path, images):
    """One panel per resource, with a line for each process. Those that were restarted are faint."""
    processes = {}
    with open(samples_path, encoding="ascii") as file:
        for row in csv.DictReader(file):
            processes.setdefault(row["process"], []).append(row)
    palette = [*matplotlib.colormaps["tab10"].colors, "black"]
    figure = Figure(figsize=(11, 8), layout="constrained")
    panels = figure.subplots(3, 2, sharex=True)
    for axes, (column, title) in zip(panels.flat, SOAK_PANELS.items()):
        for index, (name, rows) in enumerate(processes.items()):
            restarted = rows[0]["pid"] != rows[-1]["pid"]
            axes.plot([float(row["seconds"]) / 60 for row in rows],
                      [float(row[column] or "nan") for row in rows], color=palette[index % len(palette)],
                      linewidth=0.9, alpha=0.3 if restarted else 1, label=name + " (restarted)" * restarted)
        axes.set_title(title, loc="left", fontsize=10, fontweight="bold", pad=3)
        axes.set_ylim(0, 1.05 * axes.get_ylim()[1])
    for axes in panels[-1]:
        axes.set_xlabel("Minutes")
    panels[0, 1].legend(loc="upper left", bbox_to_anchor=(1, 1), frameon=False, fontsize=9)
    for image in images:
        save(figure, image)


def draw_steady(results_path, images):
    """One panel per workload, with a percentile curve for each system. A band shows the range of runs."""
    workloads = {}
    for result in map(json.loads, pathlib.Path(results_path).read_text().splitlines()):
        workloads.setdefault(result["workload"], {}).setdefault(result["system"], []).append(result)
    figure = Figure(figsize=(9, 4), layout="constrained")
    panels = figure.subplots(1, len(workloads), sharey=True, squeeze=False)[0]
    for axes, (title, systems) in zip(panels, workloads.items()):
        for system, runs in systems.items():
            one_in = [100 / (100 - percentile) for percentile in runs[0]["percentiles"]]
            points = list(zip(*(run["delivery_ms"] for run in runs)))
            colour = CURVE_COLOURS[system]
            axes.loglog(one_in, list(map(statistics.median, points)), color=colour, label=system)
            axes.fill_between(one_in, list(map(min, points)), list(map(max, points)), color=colour,
                              alpha=0.15, linewidth=0)
        axes.set_title(title, loc="left", fontsize=10, fontweight="bold", pad=3)
        axes.set_xticks([2, 10, 100, 1000, 10000], ["50", "90", "99", "99.9", "99.99"])
        axes.set_xlabel("Percentile")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.minorticks_off()
        axes.grid(linewidth=0.4)
    panels[0].set_ylabel("Time until delivery (ms), lower is better")
    panels[0].legend(frameon=False)
    for image in images:
        save(figure, image)


def save(figure, path):
    figure.savefig(path, metadata=dict.fromkeys(("Creator", "Date", "Format", "Type")))


def main():
    # Keep text as text, and make the output reproducible.
    matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "orbitmq"})
    if plot := {"--soak": draw_soak, "--steady": draw_steady}.get("".join(sys.argv[1:2])):
        if len(sys.argv) < 4 or not pathlib.Path(sys.argv[2]).is_file():
            sys.exit(f"error: {sys.argv[1]} needs a file of results, followed by the image to write")
        plot(sys.argv[2], sys.argv[3:])
        return
    table = read_table() | read_kafka_tables()
    for name in sys.argv[1:] or CHARTS:
        if not (prefixes := CHARTS.get(name)):
            sys.exit(f"error: unknown chart {name}; choose from {', '.join(CHARTS)}")
        rows = [next((row for row in table.items() if row[0].startswith(prefix)), None)
                for prefix in prefixes]
        if None in rows:
            sys.exit(f'error: the table has no row that begins with "{prefixes[rows.index(None)]}"')
        draw(name, rows)
        print(f"wrote docs/images/{name}")


if __name__ == "__main__":
    main()
