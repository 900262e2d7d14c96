#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A new installation serves lite topics without preparation, and no other one changes its format level.

usage: first_start_test.py DISTRIBUTION_DIR MQNAMESRV MQBROKER MQADMIN MQSTORE [CASE...]
"""

import json
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, case, eventually, run_cases, until
from scripts_test import TIMEOUT, Site

CLUSTER = ("-c", "DefaultCluster")
LITE_PARENT = ("updateTopic", *CLUSTER, "-t", "chat", "-a", "+message.type=LITE")


class NewSite(Site):
    def __init__(self, args, workdir):
        super().__init__(args, workdir)
        self.sandbox = Sandbox(workdir, (self.bin / "mqnamesrv", self.bin / "mqbroker", None))
        self.namesrv = self.broker = self.address = None

    def close(self):
        self.sandbox.close()
        super().close()

    def call(self, program, *args, code=0, feed=""):
        result = subprocess.run([self.bin / program, *args], input=feed, capture_output=True, text=True,
                                cwd=self.workdir, timeout=TIMEOUT, check=False)
        assert result.returncode == code, result
        return result.stdout + result.stderr

    def admin(self, *args, **options):
        return self.call("mqadmin", *args, "-n", self.namesrv, **options)

    def standalone(self, *settings, data="data"):
        """Starts a standalone broker in place of the previous one."""
        self.stop()
        self.broker = self.sandbox.start(
            self.bin / "mqbroker", "--standalone", "--console=off", "--namesrv-port=0",
            f"--data-dir={self.workdir / data}",
            "--set=" + ",".join(("listenPort=0,grpcServerPort=0,brokerName=broker-a", *settings)))
        self.namesrv = self.broker.await_namesrv()
        self.address = self.broker.await_broker()

    def stop(self):
        if self.broker:
            self.broker.terminate()
            assert self.broker.wait() == 0
        self.broker = None

    def start_cluster(self, *args):
        self.namesrv = self.cluster("start", *args)["namesrvAddr"]

    def levels(self):
        return set(re.findall(r"(?m)^(?:broker|controller) .* (\d+)$", self.admin("formatLevel")))

    def option(self, name):
        return re.search(rf"(?m)^{name}\s*=\s*(\S+)", self.admin("getBrokerConfig", "-b", self.address))[1]

    def use_lite_topic(self):
        self.admin(*LITE_PARENT)
        self.admin("produce", "-t", "chat", "-l", "first", feed="hello\n")
        until(lambda: self.admin("consume", "-t", "chat", "--until-end").startswith("hello"))

    def lag(self):
        return json.loads(self.admin("consumerProgress", "-g", "readers", "--json"))["lag"]


@case
def standalone_broker_is_ready(site):
    site.standalone()
    assert site.levels() == {"3"} and site.option("enableLmq") == "true"
    site.use_lite_topic()
    site.standalone()
    site.use_lite_topic()


@case
def default_directory(site):
    """A new store is announced with its absolute path, and does not silently replace Apache's ~/store."""
    home = site.workdir.resolve()
    where = {"cwd": home, "env": os.environ | {"HOME": str(home)}}
    command = (site.bin / "mqbroker", "--set=listenPort=0,bindAddress=127.0.0.1,grpcServerPort=0")

    def expect(pattern, *args):
        broker = site.sandbox.start(*command, *args, **where)
        broker.await_broker()
        broker.terminate()
        broker.drain()
        assert re.search(pattern, "\n".join(broker.lines)), broker.lines

    creating = f" W .*creating an empty store in the data directory {re.escape(str(home))}"
    expect(f"{creating}/store;", "--data-dir=store")
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False, **where)
    assert result.returncode == 2 and f"is not set, and {home}/store," in result.stderr, result
    assert not (home / "data").exists()
    expect(f"{creating}/other;", "--set=storePathRootDir=./other")
    expect(f"{creating}/data;", "--standalone", "--namesrv-port=0", "--console=off")
    expect(f"using the data directory {re.escape(str(home))}/data")


@case
def copied_broker_name_is_reported_until_the_copy_stops(site):
    site.standalone("registerNameServerPeriod=1000")

    def doctor():
        return subprocess.run([site.bin / "mqadmin", "doctor", "-n", site.namesrv], capture_output=True,
                              text=True, timeout=TIMEOUT, check=False).stdout

    for cluster, finding in (("DefaultCluster", "was started as the master"), ("Other", "cannot register")):
        copy, _ = site.sandbox.broker(site.namesrv, name="broker-a", data=cluster,
                                      settings=[f"brokerClusterName={cluster}"])
        until(lambda: re.search(f"ERROR .*{finding}", doctor()))
        assert site.address in site.admin("clusterList")
        assert copy.stop() == 0
        until(lambda: finding not in doctor())


@case
def standalone_broker_goes_by_free_bytes_unless_a_ratio_is_set(site):
    for settings, base, deletes in (((), str(20 << 30), "false"),
                                    (("diskMaxUsedSpaceRatio=80",), "0", "false"),
                                    (("diskSpaceCleanForciblyRatio=80",), "0", "true"),
                                    (("cleanFileForciblyEnable=true",), str(20 << 30), "true")):
        site.standalone(*settings)
        assert (site.option("diskRatioBaseBytes"), site.option("cleanFileForciblyEnable")) == (base, deletes)


@case
def one_command_leaves_level_one_and_offsets_carry_over(site):
    site.standalone("initialFormatLevel=1", "enableLmq=true", "enableMultiDispatch=true")
    site.admin("updateTopic", *CLUSTER, "-t", "orders", "-r", "1", "-w", "1")
    site.admin("produce", "-t", "orders", feed="a\nb\nc\n")
    site.admin("consume", "-t", "orders", "-g", "readers", "--from", "first", "-c", "1")
    site.stop()
    outdated = (site.workdir / "data/config/lmqConsumerOffset.json").read_text()

    site.standalone()
    assert site.levels() == {"1"} and site.option("enableLmq") == "false" and site.lag() == 2
    site.admin("consume", "-t", "orders", "-g", "readers", "-c", "1")
    site.stop()
    # Apache's broker and 0.1.0 leave the file behind when light queues are turned off.
    (site.workdir / "data/config/lmqConsumerOffset.json").write_text(outdated)

    site.standalone()
    assert "run mqadmin raiseFormatLevel --level 2" in site.admin(*LITE_PARENT, code=1)
    site.admin("updateTopic", *CLUSTER, "-t", "later")
    site.admin("produce", "-t", "later", "-p", "INNER_MULTI_DISPATCH=%LMQ%unchecked", "--deliver-after", "2s",
               feed="a\n")
    site.admin("raiseFormatLevel", "--level", "2", "--yes")
    site.use_lite_topic()
    site.admin("consume", "-t", "later", "--from", "first", "-c", "1")
    light_queue = site.admin("topicStatus", "-t", "%LMQ%unchecked", "-c", "later")
    assert re.search(r"(?m)^broker-a +0 +0 +0", light_queue), light_queue
    site.standalone()
    assert site.lag() == 1
    site.use_lite_topic()


@case
def restored_and_adopted_stores_keep_their_level(site):
    site.standalone("initialFormatLevel=1")
    site.admin("produce", "-t", "orders", feed="a\n")
    site.stop()
    site.call("mqstore", "backup", "data", "backups")
    site.call("mqstore", "restore", "backups", "restored")
    site.standalone(data="restored")
    assert site.levels() == {"1"}

    site.stop()
    shutil.rmtree(site.workdir / "data/orbitmq")  # What remains is a store as Apache's broker leaves it.
    site.standalone()
    assert site.levels() == {"1"}


@case
def plain_broker_is_ready(site):
    _, site.namesrv = site.sandbox.namesrv()
    site.sandbox.broker(site.namesrv)
    assert site.levels() == {"3"}
    assert "at least format level 2" in site.admin("raiseFormatLevel", "--level", "2", "--yes")
    site.use_lite_topic()


@case
def broker_of_another_cluster_keeps_level_one(site):
    _, site.namesrv = site.sandbox.namesrv()
    site.sandbox.broker(site.namesrv, data="member", settings=["initialFormatLevel=1"])
    until(lambda: site.levels() == {"1"})
    site.standalone(f"namesrvAddr={site.namesrv}")
    assert site.levels() == {"1"}


@case
def sample_cluster_is_ready_and_fails_over(site):
    site.start_cluster("3-replicas")
    assert site.levels() == {"3"}
    site.use_lite_topic()
    site.cluster("kill", "3-replicas", "broker-n0")
    eventually(site.use_lite_topic, interval=0.5)


@case
def sample_cluster_ignores_other_options_about_forced_deletion(site):
    files = site.workdir / "apache"
    files.mkdir()
    (files / "broker-a.properties").write_text("brokerName=broker-a\ndestroyMapedFileIntervalForcibly=1000\n")
    site.start_cluster(str(files))
    config = site.admin("getBrokerConfig", *CLUSTER)
    assert re.search(r"(?m)^cleanFileForciblyEnable\s*=\s*false", config), config


@case
def sample_cluster_keeps_level_one_even_after_losing_its_data(site):
    site.start_cluster("2m-2s-async", "--format-level", "1")
    assert site.levels() == {"1"}
    site.cluster("stop", "2m-2s-async")
    for data in site.workdir.glob("data/clusters/*/*/data"):
        shutil.rmtree(data)
    site.start_cluster("2m-2s-async")
    assert site.levels() == {"1"}
    # A failed start does not count as the first.
    site.run("cluster.sh", "start", "2m-2s-async", "--dir", "new", code=1,
             environment={"ORBITMQ_SET_MISSPELT": "1"})
    site.start_cluster("2m-2s-async", "--dir", "new")
    assert site.levels() == {"3"}


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: NewSite(sys.argv[1:6], workdir), sys.argv[6:]))
