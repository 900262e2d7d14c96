#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the generated cluster for a year of stepped clocks, with all features and without an operator.

docs/internals/testing/soak.md describes the campaign. Requires root, a C compiler and HAProxy.
"""

import argparse
import contextlib
import csv
import mmap
import os
import pathlib
import random
import signal
import statistics
import struct
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report, Sandbox, attempts, isolate
from harness.s3_server import provide_s3_server
from soak_growth import MIB
from year_cluster import DAY, DISK_MIB, GROUP, YearCluster
from year_load import Client, Tenant

PROGRAMS = ("mqnamesrv", "mqbroker", "mqadmin", "mqstore")
MONTHS, COMPARED_MONTHS = 12, (6, 12)
QUIET_MONTHS = (1, 4, 7, 10)  # The two half-years are equal.
# A month begins with a peak, whose three days of traffic exceed the disk.
PEAK_DAYS = 3
DAYS_OF_STEPS = (1,) * PEAK_DAYS + (3,) * 9
PEAK_MIB_PER_DAY, BUSY_MIB_PER_STEP = DISK_MIB * 3 // 8, 2
BULK_BYTES = 128 << 10
STEP_SECONDS = 8  # At least. The brokers' periodic work runs every 10 seconds of real time.
# A real day has thousands of those rounds, so a peak may wait for a few while a disk is this full.
PEAK_WAITS_ABOVE, PEAK_WAIT_SECONDS = 0.86, 60
SETTLING_SECONDS = 35  # Forgetting a lite topic takes up to three of those rounds.
DELETE_HOUR = 4  # The default of deleteWhen. All steps are whole days.
GROWTH_MAX = 1.2
# Smaller rises are noise, by the end of the resource's name.
NOISE = {"mib": 2, "memory": 64 << 10, "backlog": 64 << 10, "": 5}


def has_grown(resource, before, after):
    noise = next(amount for ending, amount in NOISE.items() if resource.endswith(ending))
    return after > max(GROWTH_MAX * before, before + noise)


class Year:
    """The tenant `app` stays. Each month has another, which is abandoned and, a month later, deleted."""

    def __init__(self, sandbox, seed, samples):
        with open(os.environ["ORBITMQ_CLOCK"], "r+b") as file:
            self.clock = mmap.mmap(file.fileno(), 0)
        self.advance((DELETE_HOUR * 3600 - int(time.time())) % DAY)
        self.cluster, self.random = YearCluster(sandbox), random.Random(seed)
        self.app, self.guest, self.abandoned = Tenant(self.cluster, "app"), None, None
        self.step_count, self.samples, self.measured = 0, csv.writer(samples), {}
        self.samples.writerow(("month", "step", "resource", "value"))
        kinds = list(self.cluster.faults())
        self.fault_kinds = self.random.sample(kinds, len(kinds)) + self.random.sample(kinds, len(kinds))

    def advance(self, seconds):
        struct.pack_into("q", self.clock, 0, struct.unpack_from("q", self.clock)[0] + seconds)

    def run_month(self, month, fault):
        if self.abandoned:
            self.abandoned.check_history(Tenant.TOPICS)
            self.abandoned.delete()
        if self.guest:
            self.guest.abandon()
        self.abandoned, self.guest = self.guest, Tenant(self.cluster, f"guest{month}")
        # An outage of the bucket during the peak would fill the disks, as the manual says.
        faulty_step = self.random.randrange(PEAK_DAYS if fault == "bucket-outage" else 0, len(DAYS_OF_STEPS))
        for step, days in enumerate(DAYS_OF_STEPS):
            began = time.monotonic()
            with self.fault(fault) if step == faulty_step else contextlib.nullcontext():
                self.work(month, step)
                time.sleep(max(0, began + STEP_SECONDS - time.monotonic()))
            self.inspect(month, step)
            self.advance(days * DAY)
        self.app.check_history(["bulk"])
        if month in COMPARED_MONTHS:
            time.sleep(SETTLING_SECONDS)
            self.sample(month, len(DAYS_OF_STEPS))

    @contextlib.contextmanager
    def fault(self, kind):
        Client.in_fault = True
        with self.cluster.faults()[kind]():
            yield
        self.cluster.await_healthy()
        for tenant in filter(None, (self.app, self.guest, self.abandoned)):
            tenant.client.close()
        Client.in_fault = False

    def work(self, month, step):
        self.step_count += 1
        busy = month not in QUIET_MONTHS
        for tenant in (self.app, self.guest) if busy else (self.app,):
            tenant.work(self.step_count, step)
        if step == 0:
            self.app.open_slow_transaction()
        if busy:
            self.send_bulk(PEAK_MIB_PER_DAY if step < PEAK_DAYS else BUSY_MIB_PER_STEP)
        if step == PEAK_DAYS - 1:
            self.app.commit_slow_transaction()

    def send_bulk(self, mebibytes):
        timeout = PEAK_WAIT_SECONDS
        for _ in range(mebibytes * MIB // BULK_BYTES):
            began = time.monotonic()
            for _ in attempts(timeout, 0.2):
                if max(machine.used_share() for machine in self.cluster.machines) < PEAK_WAITS_ABOVE:
                    break
            timeout -= time.monotonic() - began
            self.app.send("bulk", padding=BULK_BYTES)

    def inspect(self, month, step):
        self.cluster.assert_running()
        self.app.check_history(Tenant.TOPICS[:-1])
        self.cluster.back_up()
        self.cluster.apply_lifecycle_rule()
        self.sample(month, step)

    def sample(self, month, step):
        for resource, value in self.cluster.measure().items():
            self.samples.writerow((month, step, resource, value))
            self.measured.setdefault(resource, {}).setdefault(month, []).append(value)

    def check_growth(self):
        growing = []
        print(f"        {f'months {COMPARED_MONTHS}':<30}{'medians':>24}{'after the cleanup':>24}")
        for resource, months in sorted(self.measured.items()):
            before, after = (statistics.median(months[month]) for month in COMPARED_MONTHS)
            settled = [months[month][-1] for month in COMPARED_MONTHS]
            if before or after:
                print(f"        {resource:<30}{before:>12g}{after:>12g}{settled[0]:>12g}{settled[1]:>12g}")
            # The median depends on whether the samples precede their step's cleanup. A leak raises both.
            if has_grown(resource, before, after) and has_grown(resource, *settled):
                growing.append(f"{resource} from {before:g} to {after:g}")
        assert not growing, f"grew between months {COMPARED_MONTHS}: {', '.join(growing)}"

    def check_archive_and_backup(self, output):
        cluster = self.cluster
        cluster.admin("archive --verify --content")
        cluster.run("mqstore", "restore", cluster.s3.address(f"mq/backups/{GROUP}"), output / "restored",
                    variables=cluster.s3.environment)
        cluster.run("mqstore", "verify", output / "restored")


def parse_arguments():
    def absolute(text):
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=absolute, help="a build directory, such as build/release")
    parser.add_argument("output", type=absolute, help="a new directory for the samples and logs")
    parser.add_argument("--seed", type=int, default=1, help="determines the faults and their days")
    arguments = parser.parse_args()
    if missing := [name for name in PROGRAMS if not (arguments.build / "bin" / name).exists()]:
        parser.error(f"{arguments.build} lacks {', '.join(missing)}; test/campaign.sh year builds them")
    if arguments.output.exists() and "ORBITMQ_CLOCK" not in os.environ:
        parser.error(f"{arguments.output} exists; remove it or name another directory")
    return arguments


def prepare_environment(arguments):
    """For the restarted script, and every process that it starts."""
    provide_s3_server()
    clock, library = arguments.output / "clock", arguments.output / "stepped_clock.so"
    arguments.output.mkdir(parents=True)
    clock.write_bytes(bytes(8))
    source = f"{sys.path[0]}/stepped_clock.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-O2", "-o", library, source], check=True)
    for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ.update(ORBITMQ_CLOCK=str(clock), LD_PRELOAD=str(library), TZ="UTC", HOME=str(arguments.output),
                      XDG_CONFIG_HOME=str(arguments.output),
                      PATH=f"{arguments.build}/bin:{os.environ['PATH']}")


def main():
    arguments, report = parse_arguments(), Report()
    if "ORBITMQ_CLOCK" not in os.environ:
        prepare_environment(arguments)
    isolate("--net", "--mount")
    os.nice(-10)  # On a starved machine, a master would be replaced outside a fault.
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # So that the servers are stopped.
    print(f"        the samples and logs go to {arguments.output}", flush=True)
    with (report.guard("campaign"), contextlib.closing(Sandbox(arguments.output)) as sandbox,
          open(arguments.output / "samples.csv", "w", buffering=1, encoding="ascii") as samples):
        year = Year(sandbox, arguments.seed, samples)
        for month, fault in zip(range(1, MONTHS + 1), year.fault_kinds):
            if not report.case(f"month {month}: {fault}", year.run_month, month, fault):
                print(subprocess.getoutput("mqadmin doctor --context secure"))
                break
        else:
            report.case("resources_stop_growing", year.check_growth)
            report.case("archive_and_backup_are_intact", year.check_archive_and_backup, arguments.output)
        print("        checked:", ", ".join(f"{count} {kind}" for kind, count in Client.counts.items()))
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
