#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tiered storage of a single broker, with Garage. Each case builds on the previous ones.

usage: tiered_test.py BIN_DIR
"""

import os
import pathlib
import subprocess
import sys

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../tools"]

from fixture import CLUSTER, Fixture, main
from harness import TIMEOUT, case, free_ports, tiering, wire
from harness.logs import log_begin
from harness.s3_server import S3Server

SEARCH_OFFSET_BY_TIMESTAMP, VIEW_MESSAGE_BY_ID = 29, 33


class TieredBroker(Fixture):
    def start(self):
        self.s3 = S3Server(self.sandbox)
        os.environ.update(self.s3.environment)
        self.store, self.port, self.grpc_port = self.workdir / "data", free_ports(4) + 2, free_ports(1)
        self.start_namesrv()
        self.boot()

    def boot(self, retention=tiering.SHORT_LOG):
        settings = [*tiering.SMALL_FILES, retention, f"tieredStoreUrl={self.s3.address('tiered')}",
                    f"grpcServerPort={self.grpc_port}", "messageDelayLevel=1s", "initialFormatLevel=1"]
        self.broker_process, _ = self.sandbox.broker(self.namesrv, name="broker-a", port=self.port,
                                                     settings=settings, flush=None)
        self.broker = f"127.0.0.1:{self.port}"
        self.until(lambda: "broker-a" in self.call("clusterList").stdout)

    def evict(self):
        tiering.evict(self.broker, {self.broker: self.store})


@case
def new_broker_keeps_its_segments_until_the_level_is_raised(site):
    site.bodies = tiering.send_all(site.broker, "Orders", 160)
    tiering.run_retention(site.broker)
    site.until(lambda: "needs format level 2" in site.call("doctor", "--json").stdout)
    assert not site.s3.list() and log_begin(site.store) == 0
    site.run(*tiering.RAISE_LEVEL)


@case
def messages_are_unchanged_after_they_leave_the_disk(site):
    site.records = tiering.expect_bodies(site.broker, "Orders", site.bodies)
    site.evict()
    assert tiering.expect_bodies(site.broker, "Orders", site.bodies) == site.records
    site.run("archive", "-c", CLUSTER, "--verify", "--content")


@case
def killed_broker_finds_messages_by_time_and_id(site):
    site.broker_process.kill()
    site.boot()
    wanted = site.records[100]
    first = next(record for record in site.records if record["storeTimestamp"] == wanted["storeTimestamp"])
    with wire.Connection(site.broker) as connection:
        reply = wire.read(connection, SEARCH_OFFSET_BY_TIMESTAMP,
                          {"topic": "Orders", "queueId": 0, "timestamp": wanted["storeTimestamp"]})
        assert reply.ext.get("offset") == str(first["queueOffset"]), reply
        reply = wire.read(connection, VIEW_MESSAGE_BY_ID,
                          {"topic": "Orders", "offset": wanted["physicalOffset"]})
        assert wire.parse_records(reply.body)[0] == [wanted], reply
    tiering.expect_bodies(site.broker, "Orders", site.bodies + tiering.send_all(site.broker, "Orders", 1))


@case
def repair_of_the_last_record_keeps_the_archive(site):
    site.broker_process.kill()
    site.boot("retentionBytes=0")
    tiering.send_all(site.broker, "Filler", 120)
    site.until(lambda: site.json("archive")["brokers"][0]["lagBytes"] == 0)
    with wire.Connection(site.broker) as connection:
        (last,) = wire.read_queue(connection, "Orders", "readers", at=len(site.bodies))
    site.broker_process.stop(TIMEOUT)
    position = last["physicalOffset"] % tiering.SEGMENT_BYTES
    with open(site.store / f"commitlog/{last['physicalOffset'] - position:020}", "r+b") as segment:
        segment.seek(position + 500)
        segment.write(b"corrupt")
    mqstore = pathlib.Path(sys.argv[1], "mqstore")
    subprocess.run([mqstore, "repair", site.store, "--yes"], timeout=TIMEOUT, check=True)
    site.boot()
    site.evict()
    tiering.expect_bodies(site.broker, "Orders", [*site.bodies, last["body"]])


if __name__ == "__main__":
    sys.exit(main(TieredBroker))
