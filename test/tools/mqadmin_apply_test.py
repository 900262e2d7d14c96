#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin export and apply. Each case builds on the previous ones.

usage: mqadmin_apply_test.py BIN_DIR [CASE...]
"""

import contextlib
import json
import os
import pathlib
import pty
import re
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, TIMEOUT, Fixture, main
from harness import case, free_ports

DRIFT = 5
MANUAL = pathlib.Path(__file__).parents[2] / "docs/operating/settings-file.md"
# In the form that export writes, apart from the passwords.
EVERYTHING = """\
topics:
  "2024":
    order: true
    queues: 2
  ledger:
    queues: 1
    replicaGroups: [broker-a]
  "null": {}
  orders:
    attributes:
      reserve.time: 168
    replicaGroups:
      broker-a:
        queues: 4
      broker-b:
        queues: 2
        readQueues: 3
groups:
  audit:
    consumeFromMinEnable: true
    retryBackoff:
      initial: 1500ms
      max: 2h
      multiplier: 3
  billing:
    attributes:
      priority.factor: 50
    consumeModes:
      orders:
        mode: POP
        popShareQueueNum: 2
    retryDelays: [1s, 5m]
    retryMaxTimes: 3
quotas:
  topic:orders:
    sendBytes: 10MiB
    sendMessages: 5000
  user:*:
    connections: 100
users:
  admin:
    type: Super
  billing:
    acl:
      Group:billing:
        allow: [Sub, Get]
    defaultAcl:
      "*":
        deny: [All]
    passwordEnv: BILLING_PASSWORD
  shop:
    acl:
      Topic:ledger:
        allow: [Pub]
      Topic:orders:
        allow: [Pub]
        sourceIps: [10.0.0.0/8, 127.0.0.1]
    passwordFile: shop.password
"""


class Site(Fixture):
    """Secured. Without controllers, broker-a and broker-b, which has a slave, each have their own users."""

    def start(self):
        self.secure()
        self.start_namesrv(flags=self.options)
        self.start_groups("")
        self.slave_process = self.launch_broker(
            "broker-b", "slave", ",brokerId=1,brokerRole=SLAVE", self.options
        )
        self.slave = self.slave_process.await_broker()
        self.until(lambda: self.slave in self.call("clusterList").stdout)

    def start_groups(self, settings):
        self.environment["BILLING_PASSWORD"] = "billing-secret"
        (self.workdir / "git").mkdir()
        (self.workdir / "git/shop.password").write_bytes(b"\xef\xbb\xbfshop-secret\r\n")
        self.processes = [
            self.launch_broker(name, name, settings, self.options) for name in ("broker-a", "broker-b")
        ]
        self.broker, self.second = (process.await_broker() for process in self.processes)
        self.until(lambda: self.call("export").stdout.count("admin") == 1 and self.master_count() == 2)
        self.until(lambda: self.call("raiseFormatLevel", "--level", 3, "--yes").returncode == 0)

    def master_count(self):
        return len(re.findall(r"broker-[ab] +0 ", self.call("clusterList").stdout))

    def apply(self, text, *options, code=0):
        (self.workdir / "git/cluster.yaml").write_bytes(text if isinstance(text, bytes) else text.encode())
        return self.run("apply", "-f", "git/cluster.yaml", *options, code=code)

    def changes(self, text, *options, code=0):
        return json.loads(self.apply(text, "--json", *options, code=code).stdout)["changes"]

    def export(self):
        return self.run("export").stdout

    def credentials(self, user, password):
        path = self.workdir / "user.credentials"
        path.write_text(f"access_key={user}\nsecret_key={password}\n")
        return "--credentials", path

    def may_send(self, password, topic="ledger"):
        options = self.credentials("shop", password)
        return self.call("sendMessage", "-t", topic, "-p", "text", *options).returncode == 0

    def needs_confirmation(self, text, cost, *options):
        """Checks that a script cannot make the change by accident."""
        before = self.export()
        proc = self.apply(text, *options, code=1)
        assert cost in proc.stdout and "--yes" in proc.stderr, proc
        assert self.export() == before


class ControlledSite(Site):
    """The controllers hold the users and quotas of both replica groups."""

    def start(self):
        self.secure()
        controller = f"127.0.0.1:{free_ports(1)}"
        self.start_namesrv(
            f",enableControllerInNamesrv=true,controllerDLegerGroup=g,controllerDLegerPeers=n0-{controller},"
            f"controllerDLegerSelfId=n0,rocketmqHome={self.workdir}",
            self.options,
        )
        self.start_groups(f",enableControllerMode=true,controllerAddr={controller}")
        self.until(lambda: self.call("updateUser", "-u", "admin", "-s", "enable").returncode == 0)


class OpenSite(Site):
    """One broker without access control."""

    def start(self):
        (self.workdir / "git").mkdir()
        self.start_namesrv()
        self.start_broker(",initialFormatLevel=1")


@contextlib.contextmanager
def another(kind, site):
    workdir = site.workdir / kind.__name__
    workdir.mkdir()
    with contextlib.closing(kind(site.binaries, workdir)) as other:
        other.start()
        yield other


def without_passwords(text):
    return re.sub(r" +password\w+: .*\n", "", text)


def edited(old, new, text=EVERYTHING):
    assert old in text, old
    return text.replace(old, new, 1)


@case
def a_dry_run_reports_drift_and_changes_nothing(site):
    empty = "topics: {}\ngroups: {}\nquotas: {}\nusers:\n  admin:\n    type: Super\n"
    assert site.export() == empty, site.export()
    plan = site.apply(EVERYTHING, "--dry-run", code=DRIFT).stdout
    assert "+ topic ledger on broker-a\n    queues: 1\n" in plan and "+ user shop\n" in plan, plan
    assert "secret" not in plan and site.export() == empty, plan


@case
def apply_creates_what_export_writes(site):
    assert "secret" not in site.apply(EVERYTHING, "--json").stdout
    assert site.export() == without_passwords(EVERYTHING), site.export()
    site.until(lambda: site.may_send("shop-secret"))
    queues = site.json("topicRoute", "-t", "orders")["route"]["queueDatas"]
    assert sorted((row["readQueueNums"], row["writeQueueNums"]) for row in queues) == [(3, 2), (4, 4)], queues
    order = site.json("updateOrderConf", "-t", "2024", "-m", "get")["orderConf"]
    assert sorted(order.split(";")) == ["broker-a:2", "broker-b:2"], order
    site.until(lambda: "Topic:ledger" in site.call("getAcl", "-b", site.slave, "-s", "shop").stdout)


@case
def the_same_file_and_an_export_change_nothing(site):
    audit = site.workdir / "broker-a/audit/audit.jsonl"
    site.run("export", "-f", "export.yaml")
    before = audit.read_text()
    for text in (EVERYTHING, (site.workdir / "export.yaml").read_text()):
        assert site.changes(text, "--prune") == []
    site.apply(EVERYTHING, "--dry-run")
    assert audit.read_text() == before and "UPDATE_AND_CREATE_TOPIC" in before
    assert site.may_send("shop-secret")


@case
def files_as_people_save_them_mean_the_same(site):
    respelled = EVERYTHING
    for old, new in (
        ("168", "7d"),
        ("[Sub, Get]", "get, sub"),
        ("10MiB", "10485760"),
        ("[1s, 5m]", "[1000, 300s]"),
        ("order: true", "order: True  # é"),
        ("queues: 1", 'queues: "1"\n    perm: 6'),
        (" {}", ""),
        ("Group:billing", "group:billing"),
        ("[Pub]", "\n          - Pub"),
        ("POP", "pop"),
        ("10.0.0.0/8, 127.0.0.1", "127.0.0.1, 10.0.0.0/8"),
        ("      max: 2h\n", ""),
    ):
        respelled = edited(old, new, respelled)
    clean = EVERYTHING.encode()
    for text in (
        respelled,
        b"\xef\xbb\xbf" + clean.replace(b"\n", b"\r\n"),
        b"# caf\xe9\n---\n" + clean + b"...\n",
        clean.replace(b"\n", b" \t\n\n"),
        clean.rstrip(),
        clean.replace(b"  ", b"    "),
        json.dumps({"topics": {"null": {"queues": 8}}}, indent="\t"),
    ):
        assert site.changes(text, "--dry-run") == [], text


@case
def a_mistake_names_its_line_and_changes_nothing(site):
    before = site.export()
    good = "topics:\n  fresh: {}\n"
    for text, line, cause in (
        ("  t:\n    queus: 1", 4, "unknown field 'queus'; did you mean queues?"),
        ("topic:\n  t: {}", 3, "did you mean topics?"),
        ("  fresh: {}", 3, "fresh appears twice"),
        ("  t:\n    queues: 1\n    queues: 2", 5, "queues appears twice"),
        ("  t:\n    queues: 1,000", 4, "whole number"),
        ("  t:\n    queues:", 4, "expected a single value"),
        ("  t:\n    queues: -1", 4, "negative"),
        ("  t:\n    queues: 100000", 3, "is not in 0.."),
        ("  t:\n    readQueues: 2", 4, "at least queues"),
        ("  t:\n  queues: 2", 4, "queues must contain"),
        ("  t:\n\tqueues: 2", 4, "indent with spaces"),
        ("  t:\n    queues:\u00a02", 4, "no-break space"),
        ("# comment\r  t: {}", 3, "CR alone"),
        ("  t:\n    order: yes", 4, "true or false"),
        ("  t:\n    attributes:\n      message.type: FIFO\n      reserve.tim: 1", 6, "unknown"),
        ("  t:\n    attributes:\n      reserve.time: 90m", 5, "hours"),
        ("  orders:\n    attributes:\n      queue.type: BatchCQ", 5, "cannot be changed"),
        ("  t:\n    replicaGroups:\n      broker-x: {}", 5, "no replica group 'broker-x'"),
        ('  "a\\e[2Jb": {}', 3, "a\\x1b[2Jb"),
        ("  TBW102: {}", 3, "belongs to the system"),
        ("groups:\n  orbitmq-mirror-x: {}", 4, "belongs to the system"),
        ("groups:\n  - g", 3, "not a list"),
        ("groups:\n  g:\n    retryBackoff: {multiplier: 0}", 5, "multiplier"),
        ("groups:\n  g:\n    retryDelays: [1s]\n    retryBackoff: {max: 1h}", 6, "either"),
        ("quotas:\n  orders: {sendMessages: 1}", 4, "topic:NAME"),
        ("quotas:\n  topic:t: {}", 4, "at least one limit"),
        ("quotas:\n  topic:t: {connections: 1}", 4, "does not apply"),
        ("users:\n  u: {}", 4, "needs passwordFile"),
        ("users:\n  u:\n    password: hunter2", 5, "passwordFile or passwordEnv"),
        ("users:\n  u: {password:hunter2}", 4, "space after the colon"),
        ("users:\n  u:\n    passwordEnv: hunter2", 5, "not set"),
        ("users:\n  u:\n    passwordFile: hunter2", 5, "no such file"),
        ("users:\n  shop:\n    acl:\n      Topic:t:\n        deny: [Publish]", 7, "Unknown action"),
        ("users:\n  shop:\n    acl:\n      Topic:t: {allow: Pub, deny: Sub}", 6, "either allow or deny"),
        ("users:\n  shop:\n    acl:\n      Topic:t: {}", 6, "needs one of"),
        ("users:\n  shop:\n    acl:\n      *: {allow: Pub}", 6, "in quotes"),
        ("users:\n  admin: {}", 4, "must keep type: Super"),
        ("users:\n  admin: {type: Super, status: disable}", 4, "stay enabled"),
        ("---\ngroups: {}", 3, "one YAML document"),
    ):
        errors = site.apply(good + text + "\n", "--yes", "--prune", code=1).stderr
        assert f"git/cluster.yaml:{line}: " in errors and cause in errors, (text, errors)
        assert "hunter2" not in errors and "\x1b" not in errors, errors
    for text, cause in (
        ("", "has no topics"),
        ("# topics:\n", "has no topics"),
        ("topics:\n", "topics is empty"),
        (",", "one YAML document"),
        ("topics: " + "[" * 100_000, "invalid YAML"),
        (good.encode("utf-16"), "UTF-16"),
    ):
        assert cause in site.apply(text, "--yes", "--prune", code=1).stderr, text[:20]
    assert "missing.yaml" in site.run("apply", "-f", "missing.yaml", code=1).stderr
    assert site.export() == before


@case
def only_what_differs_is_changed(site):
    site.run(
        "updateSubGroup", "-b", site.second, "-g", "billing", "-r", 9, "--attributes", "+filter.hold=true"
    )
    site.run("updateQuota", "-b", site.broker, "-t", "orders", "--consumeMessages", 7)
    site.run("deleteAcl", "-b", site.broker, "-s", "shop", "-r", "Topic:ledger")
    site.apply(EVERYTHING, "--dry-run", code=DRIFT)
    assert site.changes(site.export(), "--prune") == []
    changes = [
        (row["name"], row["brokerNames"], [tuple(field.values()) for field in row["fields"]])
        for row in site.changes(EVERYTHING)
    ]
    assert changes == [
        (
            "billing",
            ["broker-b"],
            [(["attributes", "filter.hold"], "true", None), (["retryMaxTimes"], "9", "3")],
        ),
        ("topic:orders", ["broker-a"], [(["consumeMessages"], "7", "0")]),
        ("shop", ["broker-a"], [(["acl", "Topic:ledger", "allow"], None, "Pub")]),
    ], changes
    assert site.export() == without_passwords(EVERYTHING)


@case
def what_brokers_set_and_what_the_file_omits_is_kept(site):
    site.run("updateTopic", "-t", "null", "-a", "+grpc.namespace=shop")
    text = 'topics:\n  "null":\nusers:\n  shop:\n'
    report = json.loads(site.apply(text, "--json").stdout)
    assert report["changes"] == [] and report["kept"] == [
        "the ACL of user shop",
        "topic 2024",
        "topic ledger",
        "topic orders",
        "user billing",
    ], report
    site.needs_confirmation(
        'topics:\n  "null": {attributes: {grpc.namespace: other}}', "outside the namespace"
    )


@case
def hiding_messages_shows_the_cost_and_needs_a_confirmation(site):
    for _ in range(3):
        site.run("sendMessage", "-t", "orders", "-b", "broker-a", "-i", 3, "-p", "text")
    site.needs_confirmation(
        edited("  orders:\n", "  orders:\n    perm: 2\n"), "hide all messages: 3 messages"
    )
    site.needs_confirmation(edited("  orders:\n", "  orders:\n    perm: 4\n"), "reject all sends")
    site.needs_confirmation(edited("queues: 2", "queues: 3"), "can overtake")
    site.needs_confirmation(edited("  audit:\n", "  audit:\n    consumeEnable: false\n"), "stop the group's")
    fewer = edited("queues: 4", "queues: 3")
    site.needs_confirmation(fewer, "from id 3 and their messages: 3 messages")
    assert site.changes(fewer, "--yes")[0]["costs"][0]["loss"]["messages"] == 3
    # The removed queue stays readable until it has been consumed, which is no drift.
    assert site.changes(fewer) == []
    site.apply(EVERYTHING)
    site.apply(edited("168", "1h"))  # No message is that old.
    site.apply(EVERYTHING)


@case
def a_terminal_is_asked(site):
    (site.workdir / "stop.yaml").write_text("groups:\n  spare:\n    consumeEnable: false\n")
    site.apply("groups:\n  spare:\n")
    for reply, code in ((b"n\n", 1), (b"y\n", 0)):
        outer, inner = pty.openpty()
        os.write(outer, reply)
        proc = subprocess.run(
            [site.binaries / "mqadmin", "apply", "-f", "stop.yaml"],
            stdin=inner,
            stdout=inner,
            stderr=subprocess.PIPE,
            env=site.environment,
            cwd=site.workdir,
            timeout=TIMEOUT,
            check=False,
        )
        os.close(inner)
        os.close(outer)
        assert proc.returncode == code and ("consumeEnable" in site.export()) == (code == 0), proc


@case
def removing_rights_needs_a_confirmation(site):
    entry = "      Topic:ledger:\n        allow: [Pub]\n"
    for text, cost in (
        (edited(", 127.0.0.1", ""), "remove rights on Topic:orders"),
        (edited(entry, entry + "      Topic:x: {deny: Sub}\n"), "remove rights on Topic:x"),
        (edited("  shop:\n", "  shop:\n    status: disable\n"), "reject the user's clients"),
        (edited(entry, ""), "remove rights on Topic:ledger."),
    ):
        site.needs_confirmation(text, cost)
    site.apply(edited(entry, ""), "--yes")
    assert not site.may_send("shop-secret")
    site.apply(edited("[Pub]", "[Pub, Get]"))
    assert site.may_send("shop-secret")
    site.apply(EVERYTHING, "--yes")


@case
def a_password_changes_only_if_it_differs(site):
    (site.workdir / "git/shop.password").write_text("next-secret\n")
    site.needs_confirmation(EVERYTHING, "the previous password")
    assert site.may_send("shop-secret")
    assert [(row["name"], row["setsPassword"]) for row in site.changes(EVERYTHING, "--yes")] == [
        ("shop", True)
    ]
    assert site.may_send("next-secret") and not site.may_send("shop-secret")
    disabled = edited("  shop:\n", "  shop:\n    status: disable\n")
    site.apply(disabled, "--yes")
    (site.workdir / "git/shop.password").write_text("third-secret\n")
    assert site.changes(disabled) == []
    site.apply(EVERYTHING)
    assert site.may_send("third-secret")


@case
def prune_spares_the_system_the_servers_and_the_caller(site):
    for name in ("ops", "former"):
        site.run("createUser", "-u", name, "-p", "ops-secret", "-t", "Super")
    # Pruning also reaches the slave, which copies the users in the background.
    site.until(lambda: "former" in site.run("listUser", "-b", site.slave).stdout)
    site.run("updateTopic", "-t", "orbitmq-mirror-west")
    site.run("updateSubGroup", "-g", "orbitmq-mirror-west")
    assert "orbitmq-mirror" not in site.export()
    ops = site.credentials("ops", "ops-secret")
    nothing = "topics: {}\ngroups: {}\nquotas: {}\nusers: {}\n"
    assert site.changes(nothing, *ops) == []
    pruned = site.changes("groups: {}\n", "--prune", "--dry-run", code=DRIFT)
    assert {row["kind"] for row in pruned} == {"group"}
    site.needs_confirmation(
        nothing, f"delete topic orders and its messages from cluster {CLUSTER}: 3 messages", "--prune", *ops
    )
    deleted = [row["name"] for row in site.changes(nothing, "--prune", "--yes", *ops)]
    assert deleted == [
        "2024",
        "ledger",
        "null",
        "orders",
        "audit",
        "billing",
        "spare",
        "topic:orders",
        "user:*",
        "billing",
        "former",
        "shop",
    ], deleted
    assert site.export().endswith("quotas: {}\nusers:\n  admin:\n    type: Super\n  ops:\n    type: Super\n")
    site.apply(nothing, "--prune", "--dry-run", *ops)
    site.run("topicRoute", "-t", "orbitmq-mirror-west")


@case
def the_callers_own_password_changes_last(site):
    text = "users:\n  ops: {type: Super, passwordEnv: BILLING_PASSWORD}\n"
    text += "  zoe: {passwordEnv: BILLING_PASSWORD}\n"
    changes = site.changes(text, "--yes", *site.credentials("ops", "ops-secret"))
    assert [row["name"] for row in changes] == ["zoe", "ops"], changes
    assert site.changes(text, *site.credentials("ops", "billing-secret")) == []


@case
def a_normal_user_applies_what_it_has_the_rights_for(site):
    site.apply("users:\n  zoe:\n    acl:\n      Cluster:*: {allow: Get}\n      Topic:team-*: {allow: All}\n")
    zoe = site.credentials("zoe", "billing-secret")
    assert "cannot read the users" in site.run("export", *zoe, code=4).stderr
    errors = site.apply("topics:\n  team-a:\n  unowned:\n", *zoe, code=4).stderr
    assert "stopped after 1 of 2 changes" in errors and "topic unowned" in errors, errors
    assert site.changes("topics:\n  team-a:\n", *zoe) == []


@case
def the_manuals_examples_apply(site):
    for text in re.findall(r"```yaml\n(.*?)```", MANUAL.read_text(), re.DOTALL):
        assert site.changes(text, "--yes") != []
        site.apply(text, "--dry-run")


@case
def a_replica_group_without_a_master_stops_both_commands(site):
    site.processes[1].stop()
    site.until(lambda: site.master_count() == 1)
    before = (site.workdir / "export.yaml").read_text()
    assert "broker-b" in site.run("export", "-f", "export.yaml", code=3).stderr
    assert (site.workdir / "export.yaml").read_text() == before
    assert "nothing was changed" in site.apply("topics:\n  late:\n", code=3).stderr


@case
def a_broker_that_accepts_any_password_cannot_compare_it(site):
    site.processes[0].stop()
    settings = ",accessControlDryRun=true,allowAnonymous=true"
    for name in ("broker-a", "broker-b"):
        site.launch_broker(name, name, settings, site.options).await_broker()
    site.until(lambda: site.call("export").returncode == 0 and site.master_count() == 2)
    warnings = site.apply("users:\n  zoe: {passwordFile: shop.password}\n").stderr
    assert "user zoe cannot be compared and is kept" in warnings, warnings


@case
def the_controllers_share_users_and_quotas(site):
    with another(ControlledSite, site) as other:
        other.apply(EVERYTHING)
        assert other.export() == without_passwords(EVERYTHING), other.export()
        assert other.changes(EVERYTHING, "--prune") == []
        for broker in (other.broker, other.second):
            other.until(
                lambda at=broker: "Topic:ledger" in other.call("getAcl", "-b", at, "-s", "shop").stdout
            )
        errors = other.apply("users:\n  shop:\n    replicaGroups: [broker-a]\n", code=1).stderr
        assert "no users of its own" in errors, errors
        assert len(other.changes("users: {}\nquotas: {}\n", "--prune", "--yes")) == 4
        assert "shop" not in other.export()


@case
def a_cluster_without_access_control_has_no_users(site):
    with another(OpenSite, site) as other:
        other.run("produce", "-t", other.topic("events"), input="text\n")
        assert other.export() == "topics:\n  events:\n    queues: 2\ngroups: {}\nquotas: {}\n", other.export()
        assert "access control is not set up" in other.apply("users:\n  shop:\n", code=1).stderr
        assert "format level 3" in other.apply("groups:\n  g: {consumeFromMinEnable: true}\n", code=1).stderr


if __name__ == "__main__":
    sys.exit(main(Site))
