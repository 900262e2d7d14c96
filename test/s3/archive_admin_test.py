#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What the tools and the metrics say about tiered storage. Each case builds on the previous ones.

usage: archive_admin_test.py BIN_DIR
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import urllib.request

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../tools"]

from fixture import CLUSTER, Fixture, main
from harness import case, free_ports, tiering, wire
from harness.logs import log_end
from harness.s3_server import S3Server

UPDATE_CONSUMER_OFFSET = 15
MONITORING = pathlib.Path(__file__).resolve().parents[2] / "distribution/monitoring"


class Site(Fixture):
    def start(self):
        self.s3 = S3Server(self.sandbox)
        os.environ.update(self.s3.environment)
        self.port, self.metrics_port = free_ports(4) + 2, free_ports(1)
        self.broker, self.url = f"127.0.0.1:{self.port}", f"tieredStoreUrl={self.s3.address('tiered')}"
        self.start_namesrv()
        self.boot(self.url)

    def boot(self, *more):
        if self.broker_process:
            self.broker_process.kill()
        settings = [*tiering.SMALL_FILES, tiering.SHORT_LOG, "metricsExporterType=PROM",
                    f"metricsPromExporterPort={self.metrics_port}", f"auditLogFile={self.workdir}/audit",
                    "initialFormatLevel=1", *more]
        self.broker_process, _ = self.sandbox.broker(self.namesrv, name="broker-a", port=self.port,
                                                     settings=settings, flush=None)
        self.until(lambda: self.call("archive").returncode == 0)

    def execute(self, program, *words):
        return subprocess.run([self.binaries / program, *words], cwd=self.workdir, text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def state(self):
        return self.json("archive")["brokers"][0]["state"]

    def verify(self, *flags, code=0):
        return self.json("archive", "--verify", *flags, code=code)["verifications"][0]

    def metrics(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return opener.open(f"http://127.0.0.1:{self.metrics_port}/metrics").read().decode()


@case
def invalid_requests_fail(site):
    for flags in (["--content"], ["--pause", "--resume"], ["--discard"], ["--resume"], ["--skip-later"]):
        site.run("archive", *flags, code=2)
    site.run("archive", "-c", "unknown", code=1)
    assert site.state() == "waitingForFormatLevel"
    assert "no archive" in site.run("archive", "--verify", code=1).stderr
    status = site.run("archive").stdout
    assert "raiseFormatLevel" in status and not re.search("error|FAILING", status), status


@case
def invalid_url_is_rejected_early_and_never_shown(site):
    for url, hint in (("s3://id:HIDDEN@arc", "AWS_SECRET"), ("s3://arc?secretKey=HIDDEN", "AWS_SECRET"),
                      ("s3://127.0.0.1:18900/HIDDEN", "?endpoint=")):
        for flags in ([], ["--strict", "-p"]):
            result = site.execute("mqbroker", "-d", "unused", "--set", f"tieredStoreUrl={url}", *flags)
            assert result.returncode and hint in result.stdout and "HIDDEN" not in result.stdout, result
        result = site.run("updateBrokerConfig", "-b", site.broker, "-k", "tieredStoreUrl", "-v", url, code=1)
        assert "HIDDEN" not in result.stdout + result.stderr, result
    assert not (site.workdir / "unused/abort").exists()
    site.until(lambda: "tieredStoreUrl" in (site.workdir / "audit").read_text())
    assert "HIDDEN" not in (site.workdir / "audit").read_text()


@case
def archived_topic_is_reported(site):
    site.run(*tiering.RAISE_LEVEL)
    site.run("updateTopic", "-b", site.broker, "-t", "Orders", "-r", 1, "-w", 1, "-a", "+reserve.time=9000")
    site.run("updateSubGroup", "-b", site.broker, "-g", "late")
    tiering.send_all(site.broker, "Orders", 100)
    site.id = site.json("queryMsgByOffset", "-t", "Orders", "-b", "broker-a", "-i", 0, "-o", 0)
    site.id = re.search(r"'offsetMsgId': '(\w+)", str(site.id))[1]
    tiering.evict(site.broker, {site.broker: site.workdir / "data"})
    (topic,) = (row for row in site.json("archive")["topics"] if row["topic"] == "Orders")
    assert topic["messages"] == 100 and topic["bytes"] > 1_000_000 and topic["oldestMessageMs"], topic
    assert "can serve its archive" in site.call("drainBroker", "-b", "broker-a", "--dry-run").stderr
    assert None not in site.json("topicRetention")["topics"][0].values()
    assert not re.search("reserve.time|tiered", site.call("doctor").stdout)
    assert "local disks" in site.run("queryMsgByKey", "-t", "Orders", "-k", "none", code=1).stderr
    used = re.findall(r"rocketmq_archive_\w+", "".join(path.read_text() for path in MONITORING.iterdir()))
    assert used and set(used) <= set(re.findall(r"^\w+", site.metrics(), re.M))


@case
def read_outlasts_a_slow_download(site):
    site.s3.pause()
    threading.Timer(5, site.s3.resume).start()
    site.run("queryMsgByOffset", "-t", "Orders", "-b", "broker-a", "-i", 0, "-o", 99, "--rpc-timeout", 20000)


@case
def pause_and_resume(site):
    site.run("archive", "--pause", "--dry-run")
    assert site.state() == "on"
    site.run("archive", "--pause")
    assert site.state() == "paused" and "archive --resume" in site.call("doctor").stdout
    end = log_end(site.broker)
    tiering.send_all(site.broker, "Filler", 260)  # The next catalog is then far behind the log.
    assert "original must be gone" in site.run("archive", "-c", CLUSTER, "--resume").stderr
    assert site.state() == "on"
    tiering.await_deleted({site.broker: site.workdir / "data"}, end + 2 * tiering.SEGMENT_BYTES)
    for flag in ("--pause", "--resume"):
        site.run("archive", "-b", site.broker, flag)


@case
def restore_mentions_the_pause(site):
    for words in (["backup", "data", "backups"], ["restore", "backups", "copy"]):
        output = subprocess.check_output([site.binaries / "mqstore", *words], cwd=site.workdir, text=True)
    assert "archive --resume -b" in output, output


@case
def repair_gives_up_the_archive_only_on_request(site):
    topic = "rmq_sys_ORBITMQ_METADATA"
    dump = site.execute("mqstore", "dump", "copy", "--topic", topic, "--queue", "5").stdout
    catalogs = [json.loads(line)["logOffset"] for line in dump.splitlines()]

    def corrupt(offset):
        position = offset % tiering.SEGMENT_BYTES
        with open(site.workdir / f"copy/commitlog/{offset - position:020}", "r+b") as segment:
            segment.seek(position + 100)
            segment.write(b"corrupt")

    def repair(*flags):
        return site.execute("mqstore", "repair", "copy", "--yes", *flags).stdout

    def contents():
        return {path: path.read_bytes() for path in (site.workdir / "copy").rglob("*") if path.is_file()}

    assert "done" in repair("--rebuild")
    shutil.rmtree(*site.workdir.glob("copy/orbitmq/repair-*"))
    corrupt(catalogs.pop())
    assert "repair will" in repair("--dry-run")  # The catalog of the pause is recent enough.
    for lost in (catalogs[1:], catalogs[:1]):  # First only an outdated catalog remains, and then none.
        for offset in lost:
            corrupt(offset)
        before = contents()
        assert f"move copy/consumequeue/{topic}/5 " in repair() and contents() == before
    shutil.rmtree(site.workdir / f"copy/consumequeue/{topic}/5")
    assert "done" in repair("--rebuild")


@case
def orphan_passes_but_corruption_fails(site):
    key = min(key for key, size in site.s3.list().items() if size > 100_000)
    site.s3.put(f"tiered/{CLUSTER}/broker-a/stray", b"abc")
    result = site.verify("--content")
    assert result["complete"] and result["orphans"] == [{"key": f"{CLUSTER}/broker-a/stray", "bytes": 3}]
    site.s3.put(key, site.s3.get(key)[::-1])
    assert site.verify()["problems"] == []
    assert len(site.verify("--content", code=5)["problems"]) == 1


@case
def outage_is_neither_a_pass_nor_a_missing_message(site):
    site.s3.stop()
    site.boot(site.url)
    assert not site.verify(code=1)["complete"]
    assert "tiered storage" in site.run("queryMsgById", "-t", "Orders", "-i", site.id, code=1).stderr
    assert "tiered storage" in site.run("printMsg", "-t", "Orders", code=1).stderr
    status = site.run("archive").stdout
    assert re.search(rf"on,FAILING:access.* {CLUSTER}/broker-a/\w+/", status) and "access error" in status
    assert "cannot access" in site.run("archive", "-c", CLUSTER, "--resume").stderr
    with wire.Connection(site.broker) as connection:
        header = {"consumerGroup": "late", "topic": "Orders", "queueId": "0", "commitOffset": "1"}
        assert connection.call(UPDATE_CONSUMER_OFFSET, header).code == 0
    assert "tiered storage: access error on broker-a" in site.run("why", "late").stdout
    assert "access error" in site.run("doctor", code=1).stdout


@case
def discard_needs_a_broker_without_a_bucket(site):
    assert "remove tieredStoreUrl" in site.run("archive", "-c", CLUSTER, "--discard", code=1).stderr
    site.boot()
    assert site.state() == "noUrl"
    status = site.json("archive")
    plan = site.run("archive", "-c", CLUSTER, "--discard", "--dry-run").stderr
    assert f"holds {sum(topic['messages'] for topic in status['topics'])} messages in 2 topics" in plan, plan
    assert status["brokers"][0]["directory"] in plan, plan
    site.run("archive", "-c", CLUSTER, "--discard")
    assert site.state() == "off" and "rocketmq_archive_" not in site.metrics()


if __name__ == "__main__":
    sys.exit(main(Site))
