#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin's security commands and checks, and mqperf, against secured servers.

usage: mqadmin_access_test.py BIN_DIR [CASE...]
"""

import json
import signal
import stat
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, TIMEOUT, Fixture, main
from harness import case

SECRET = "s3cr3t-value"
FILES = ["admin.credentials", "admin.key", "admin.pem", "ca.key", "ca.pem", "cluster.key",
         "recovery.credentials", "server.conf", "server.key", "server.pem"]


class SecuredFixture(Fixture):
    """A NameServer and two replica groups, configured by initSecurity."""

    def start(self):
        self.run("initSecurity", "--dir", "security", "--no-context")
        self.security = self.workdir / "security"
        self.options = ("-c", self.security / "server.conf", "--strict")
        self.start_namesrv(flags=self.options)
        lines = (self.security / "admin.credentials").read_text().split()
        user, password = (line.split("=")[1] for line in lines)
        self.environment.update(MQADMIN_TLS_CA=str(self.security / "ca.pem"),
                                ORBITMQ_ACCESS_KEY=user, ORBITMQ_SECRET_KEY=password)
        self.broker, self.other = self.add_broker("broker-a"), self.add_broker("broker-b")

    def add_broker(self, name, settings=""):
        address = self.launch_broker(name, name, settings, self.options).await_broker()
        self.until(lambda: address in self.run("queryServer", "-a", self.namesrv).stdout)
        return address

    def credentials(self, name, secret=SECRET):
        """Returns the options that sign as this user."""
        (self.workdir / f"{name}.credentials").write_text(f"access_key={name}\nsecret_key={secret}\n")
        (self.workdir / f"{name}.credentials").chmod(0o600)
        return "--credentials", f"{name}.credentials"

    def user(self, name, *entries, broker=None):
        """Creates a user. Each entry is a string of a resource, actions, a decision and further options."""
        target = ("-b", broker or self.broker)
        self.run("createUser", *target, "-u", name, "--password-file", "-", input=SECRET)
        for resource, actions, decision, *more in map(str.split, entries):
            self.run("createAcl", *target, "-s", name, "-r", resource, "-a", actions, "-d", decision, *more)
        return self.credentials(name)

    def explain(self, user, resource, action, *more, broker=None):
        """Returns the decisions on the needed rights, after checking that the exit code agrees with them."""
        proc = self.call("explainAccess", "-b", broker or self.broker, "-u", user, "-r", resource, "-a",
                         action,
                         "--json", *more)
        report = json.loads(proc.stdout)
        assert "allowed" in report and proc.returncode == (0 if report["allowed"] else 5), proc
        rights = report["brokers"][0]["rights"]
        assert report["allowed"] == all(right["allowed"] for right in rights), report
        return rights

    def allows(self, *args, **kwargs):
        return all(right["allowed"] for right in self.explain(*args, **kwargs))

    def import_acl(self, text, *more, code):
        """Returns all output of importAcl, which must not contain the secret."""
        (self.workdir / "plain_acl.yml").write_text(text)
        proc = self.run("importAcl", "-b", self.broker, "-f", "plain_acl.yml", *more, code=code)
        assert SECRET not in proc.stdout + proc.stderr, proc
        return proc.stdout + proc.stderr

    def access_findings(self, *args):
        report = json.loads(self.call("doctor", "--json", *args).stdout)
        assert "findings" in report, report
        return [row["finding"] for row in report["findings"]
                if not row["finding"].startswith(("disk usage", "all servers support format level"))]


@case
def doctor_compares_the_users_of_replica_groups(fixture):
    assert fixture.access_findings() == []
    auditor = fixture.user("auditor", f"Cluster:{CLUSTER} Get,List Allow", "Topic:a Pub,Sub Allow")
    differs = "users or ACLs differ from those of broker-a: auditor "
    assert fixture.access_findings() == [differs + "is missing"]
    fixture.user("auditor", "Topic:a Sub,Pub Allow", f"Cluster:{CLUSTER} Get,List Allow",
                 broker=fixture.other)
    assert fixture.access_findings() == []
    fixture.run("deleteAcl", "-b", fixture.other, "-s", "auditor", "-r", "Topic:a")
    assert fixture.access_findings() == [differs + "has another ACL"]
    assert fixture.access_findings(*auditor) == []


@case
def doctor_reports_a_denial_as_a_denial(fixture):
    output = fixture.run("doctor", *fixture.user("visitor"), code=1).stdout
    assert output.count("access is denied") == 2 and f"-r Cluster:{CLUSTER} -a Get" in output, output
    assert "not responding" not in output and "start the broker" not in output, output
    fixture.user("visitor", broker=fixture.other)
    fixture.run("createAcl", "-c", CLUSTER, "-s", "User:visitor", "-r", f"Cluster:{CLUSTER}", "-a", "Get",
                "-d", "Allow")
    assert fixture.access_findings(*fixture.credentials("visitor")) == []


@case
def mistyped_rights_are_rejected(fixture):
    fixture.user("typist", "Topic:orders Pub Allow", "Group:* Sub Allow --policyType Default")
    on = ("-b", fixture.broker)
    for names in (("-t", "Topic:orders", "-g", "g"), ("-t", "orders", "-g", "Group:g"),
                  ("-t", "*-eu", "-g", "g")):
        fixture.run("grant", *on, "-u", "typist", "--consumer", *names, code=2)
    for resource in ("Topic:*-eu", "Topic:Topic:orders"):
        fixture.run("createAcl", *on, "-s", "typist", "-r", resource, "-a", "Pub", "-d", "Allow", code=2)
    (line,) = fixture.run("grant", "-u", "typsit", "--producer", "-t", "orders", code=1).stderr.splitlines()
    assert "user 'typsit' does not exist; see mqadmin listUser" in line, line
    delete = ("deleteAcl", *on, "-s", "typist", "-r")
    for resources in ("Topic:orders,Topic:nosuch", "Group:*"):
        error = fixture.run(*delete, resources, code=1).stderr
        assert "its entries: Group:* (--policyType Default), Topic:orders\n" in error, error
    assert fixture.allows("typist", "Topic:orders", "Pub")
    fixture.run(*delete, "topic:orders")
    assert not fixture.allows("typist", "Topic:orders", "Pub")
    fixture.run("grant", *on, "-u", "typist", "--consumer", "-t", "orders-*", "-g", "*")
    # A deletion that reached only one replica group can be repeated for the cluster.
    fixture.user("typist", broker=fixture.other)
    fixture.run("deleteAcl", "-c", CLUSTER, "-s", "typist", "-r", "Topic:orders-*")
    assert not fixture.allows("typist", "Topic:orders-eu", "Sub")


@case
def limits_of_a_user_are_shown_and_released(fixture):
    fixture.topic("held")
    holder = fixture.user("holder", "Topic:held Sub,Get Allow", "Group:* Sub,Get Allow")
    with subprocess.Popen([fixture.binaries / "mqadmin", "consume", "-t", "held", "-g", "holder", *holder],
                          env=fixture.environment, cwd=fixture.workdir, stderr=subprocess.DEVNULL) as child:
        try:
            fixture.until(lambda: "consumer_groups" in fixture.run("limits", "--user", "User:holder").stdout)
            child.send_signal(signal.SIGSTOP)
            assert " connections " in fixture.run("limits", "--user", "holder", "--release").stdout
            fixture.until(lambda: " connections " not in fixture.run("limits", "--user", "holder").stdout)
        finally:
            child.kill()
    fixture.run("deleteUser", "-b", fixture.broker, "-u", "holder")


@case
def rights_on_its_own_names_suffice_on_two_replica_groups(fixture):
    for broker in (fixture.broker, fixture.other):
        owner = fixture.user("owner", "Topic:own-* All Allow", "Group:own-* All Allow", broker=broker)
    topic, group = ("-t", "own-t", *owner), ("-g", "own-g", "-c", CLUSTER, *owner)
    fixture.run("updateTopic", "-c", CLUSTER, *topic)
    fixture.until(lambda: fixture.call("topicRoute", *topic).stdout.count('"brokerName"') == 4)
    fixture.run("updateSubGroup", *group)
    fixture.run("resetOffsetByTime", "-g", "own-g", "-s", "0", *topic)
    assert fixture.json("statsAll", *topic)["topics"][0]["name"] == "own-t"
    assert fixture.run("statsAll", *topic).stderr.count("the rates and totals are unknown") == 1
    assert fixture.run("deleteSubGroup", *group).stderr == ""
    fixture.topic("%DLQ%own-g")
    deleted = fixture.run("deleteSubGroup", *group, "--json")
    assert "but not its topic %DLQ%own-g" in deleted.stderr and "notChanged" not in deleted.stdout, deleted
    fixture.run("deleteTopic", "-c", CLUSTER, *topic)
    fixture.run("deleteTopic", "-c", CLUSTER, "-t", "%DLQ%own-g")
    fixture.run("deleteUser", "-c", CLUSTER, "-u", "owner")


@case
def consume_without_a_group_suggests_one(fixture):
    consume = ("consume", "-t", fixture.topic("invoices"), "-e", *fixture.user("billing"))
    fixture.run("grant", "-b", fixture.broker, "-u", "billing", "--consumer", "-g", "billing",
                "-t", "invoices")
    fixture.run("produce", "-t", "invoices", input="one\n")
    assert "groups with -g" in fixture.run(*consume, code=4).stderr
    assert fixture.run(*consume, "-g", "billing", "--dry-run").stdout == "one\n"


@case
def mqperf_uses_tls(fixture):
    def mqperf(*flags):
        return subprocess.run([fixture.binaries / "mqperf", "--mode=e2e", f"--namesrv={fixture.namesrv}",
                               "--topic=perf", "--count=100", "--connections=2", "--json", *flags],
                              env=fixture.environment, cwd=fixture.security, capture_output=True, text=True,
                              timeout=TIMEOUT, check=False)

    fixture.topic("perf")
    for flags in (["--tls-ca=ca.pem"], ["--tls-insecure", "--tls-cert=admin.pem", "--tls-key=admin.key"]):
        proc = mqperf(*flags)
        assert proc.returncode == 0 and json.loads(proc.stdout)["sent"] == 100, proc
    assert "certificate verify failed" in mqperf("--tls").stderr
    assert mqperf().returncode == 1 and mqperf("--tls-key=admin.key").returncode == 2


@case
def copies_report_what_they_omit(fixture):
    fixture.user("copied", "Topic:a Pub Allow")
    route = ("-f", fixture.broker, "-t", fixture.other)
    (omitted,) = fixture.json("copyUser", *route, "-u", "copied", code=1)["incomplete"]
    assert "copied" in omitted and "does not reveal its password" in omitted, omitted
    assert "restart the source with exposePasswordsToSuperUsers=true" in omitted, omitted
    (omitted,) = fixture.json("copyAcl", *route, "-s", "copied", code=1)["incomplete"]
    assert "User:copied is not exist" in omitted, omitted


@case
def explanation_names_the_deciding_entry(fixture):
    fixture.user("shop", "Topic:orders Pub Allow", "Topic:ord* Pub,Sub Deny",
                 "* All Allow --policyType Default",
                 "Topic:office Pub Deny -i 10.0.0.0/8")
    (right,) = fixture.explain("shop", "Topic:orders", "pub")
    assert right["rule"] == "entry" and right["entry"] == {
        "policyType": "Custom", "resource": "Topic:orders", "actions": ["Pub"], "sourceIps": [],
        "decision": "Allow"}, right
    assert [entry["resource"] for entry in right["overridden"]] == ["Topic:ord*", "*"], right
    explain = ("explainAccess", "-b", fixture.broker, "-u", "shop")
    assert fixture.run(*explain, "-r", "Topic:orders", "-a", "Sub", code=5).stdout == (
        f"{fixture.broker}: DENY\n"
        "  Sub on Topic:orders is denied: decided by the Custom entry for Topic:ord* (Deny Pub,Sub)\n"
        "    overrides the Default entry for * (Allow All)\n")
    assert "--sourceIp" in fixture.run(*explain, "-r", "Topic:office", "-a", "Pub", code=2).stderr
    assert not fixture.allows("shop", "Topic:office", "Pub", "-i", "10.1.2.3")
    (right,) = fixture.explain("shop", "Topic:office", "Pub", "-i", "192.168.0.1")
    assert right["allowed"] and right["forOtherAddresses"][0]["resource"] == "Topic:office", right
    # The user exists only on one of the two masters.
    report = fixture.json("explainAccess", "-u", "shop", "-r", "Topic:orders", "-a", "Pub", code=5)
    assert sorted(row["rights"][0]["rule"] for row in report["brokers"]) == ["entry", "unknownUser"], report
    for bad in (("-r", "Topic:a*", "-a", "Pub"), ("-r", "orders", "-a", "Pub"),
                ("-r", "Topic:a", "-a", "All"),
                ("-r", "Topic:a", "-a", "Pub", "-i", "10.0.0.0/8")):
        fixture.run(*explain, *bad, code=2)
    fixture.run(*explain, "-r", "Topic:a", "-a", "Pub", *fixture.credentials("shop"), code=4)
    assert fixture.explain("admin", "Topic:rmq_sys_wheel_timer", "Get")[0]["rule"] == "superUser"
    fixture.run("updateUser", "-b", fixture.broker, "-u", "shop", "-s", "disable")
    assert fixture.explain("shop", "Topic:orders", "Pub")[0]["rule"] == "disabledUser"


@case
def explanations_agree_with_the_broker(fixture):
    reader = fixture.user("reader", "Topic:* All Allow", "Topic:hidden All Deny",
                          "Group:mine Sub,Get,Create Allow",
                          "Group:CID* All Allow")
    expected = {"plain": True, "hidden": False, "%RETRY%mine": True, "%RETRY%theirs": False,
                "%RETRY%mine_plain": False, "%DLQ%theirs": True, "RMQ_SYS_TRACE_TOPIC": True,
                "%RETRY%mine+plain": True, "%RETRY%mine+hidden": False, "%RETRY%CID_RMQ_SYS_TRANS": False,
                "SCHEDULE_TOPIC_XXXX": False, "rmq_sys_ORBITMQ_METADATA": False}
    for topic, allowed in expected.items():
        proc = fixture.call("updateTopic", "-b", fixture.broker, "-t", topic, "--java-defaults", *reader)
        assert ("has no permission" not in proc.stderr) == allowed, (topic, proc)
        assert fixture.allows("reader", f"Topic:{topic}", "Create") == allowed, topic
    (right,) = fixture.explain("reader", "Topic:%RETRY%mine", "Pub")
    assert (right["resource"], right["action"], right["allowed"]) == ("Group:mine", "Sub", True), right
    assert fixture.explain("reader", "Group:CID_RMQ_SYS_TRANS", "Sub")[0]["rule"] == "superUserOnly"
    assert fixture.explain("reader", "Group:theirs", "Sub")[0]["rule"] == "noMatchingEntry"


@case
def explanation_follows_the_broker_settings(fixture):
    lax = fixture.add_broker("lax", ",brokerClusterName=lax,authorizationEnabled=false")
    fixture.run("updateTopic", "-b", lax, "-t", "any", *fixture.user("guest", "* All Deny", broker=lax))
    assert fixture.explain("guest", "Topic:any", "Create", broker=lax)[0]["rule"] == "authorizationOff"
    assert not fixture.allows("stranger", "Topic:any", "Create", broker=lax)
    off = fixture.add_broker("off", ",brokerClusterName=off,authorizationEnabled=false"
                                    ",authenticationEnabled=false")
    assert fixture.explain("stranger", "Topic:any", "Pub", broker=off)[0]["rule"] == "authenticationOff"


@case
def import_creates_users_and_can_be_rerun(fixture):
    text = f"""
globalWhiteRemoteAddresses:
accounts:
- accessKey: legacy
  secretKey: {SECRET}
  whiteRemoteAddress:
  admin: false
  defaultTopicPerm: SUB
  topicPerms: [out=PUB, both=PUB|SUB, closed=DENY]
  groupPerms: [billing=SUB]
- {{accessKey: operator, secretKey: 12345678, admin: true}}
"""
    assert "would create super user operator" in fixture.import_acl(text, "--dry-run", code=0)
    fixture.run("getUser", "-b", fixture.broker, "-u", "legacy", code=1)
    assert "user legacy imported" in fixture.import_acl(text, code=0)
    fixture.run("listUser", "-b", fixture.broker, *fixture.credentials("operator", "12345678"))
    for resource, actions in {"Topic:out": ["Pub"], "Topic:both": ["Pub", "Sub"], "Topic:closed": [],
                              "Topic:unlisted": ["Sub"], "Group:billing": ["Sub"], "Group:unlisted": [],
                              "Topic:RMQ_SYS_TRACE_TOPIC": ["Pub", "Sub"]}.items():
        allowed = [action for action in ("Pub", "Sub") if fixture.allows("legacy", resource, action)]
        assert allowed == actions, resource
    assert fixture.import_acl(text, code=0).count("is up to date") == 2
    # A run that was interrupted after creating the user.
    fixture.run("deleteAcl", "-b", fixture.broker, "-s", "legacy")
    assert "a password that may differ" in fixture.import_acl(text.replace(SECRET, "different"), code=1)
    assert not fixture.allows("legacy", "Topic:out", "Pub")
    assert "user legacy imported" in fixture.import_acl(text, code=0)
    fixture.run("deleteAcl", "-b", fixture.broker, "-s", "legacy", "-r", "Topic:out")
    assert "already exists with another ACL" in fixture.import_acl(text, code=1)
    assert not fixture.allows("legacy", "Topic:out", "Pub")


@case
def import_reports_what_it_omits(fixture):
    output = fixture.import_acl(f"""globalWhiteRemoteAddresses: [10.1.*.*]
accounts:
- accessKey: bounded
  secretKey: {SECRET}
  whiteRemoteAddress: 10.0.0.*
  admin: true
  defaultTopicPerm: PUB
  defaultGroupPerm: ALL
  topicPerms: [typo=PBU, bare, "pre*=SUB"]
  groupPerm: [g=SUB]
- {{accessKey: nosecret, secretKey:{SECRET}}}
- {{accessKey: mapped, secretKey: {SECRET}, defaultTopicPerm: PUB, topicPerms: {{closed: DENY}}}}
- {{accessKey: octal, secretKey: 01234567}}
- {{accessKey: bounded, secretKey: {SECRET}, admin: true}}
- {{accessKey: merged, secretKey: {SECRET}, admin: true, <<: {{topicPerms: [closed=DENY]}}}}
""", "--json", code=1)
    reported = json.loads(output.splitlines()[0])["incomplete"]
    expected = [(1, "globalWhiteRemoteAddresses"), (5, "whiteRemoteAddress of bounded"),
                (6, "as a normal user"),
                (8, "defaultGroupPerm is not PUB"), (9, "Topic:typo is not PUB"),
                (9, "Topic:bare is not PUB"),
                (9, "valid topic or group name"), (10, "did you mean groupPerms?"), (11, "unknown key"),
                (11, "has no secretKey"), (12, "not a list"), (13, "looks like a number"),
                (14, "same accessKey"),
                (15, "merge keys")]
    for line, text in expected:
        assert any(f"line {line}: " in problem and text in problem for problem in reported), (text, reported)
    assert len(reported) == len(expected), reported
    assert fixture.allows("bounded", "Topic:other", "Pub")
    for denied in (("Topic:typo", "Pub"), ("Topic:bare", "Pub"), ("Topic:prefix", "Sub"), ("Group:g", "Sub")):
        assert not fixture.allows("bounded", *denied), denied
    users = fixture.run("listUser", "-b", fixture.broker).stdout.split()
    assert not {"nosecret", "mapped", "octal", "merged"} & set(users), users
    for broken in (f'accounts:\n- secretKey: "\\{SECRET}"\n', f"accounts:\n- secretKey: *{SECRET}\n"):
        assert "invalid YAML at line 2" in fixture.import_acl(broken, code=1)
    for broken in ("", SECRET, f"accounts: {SECRET}", "accounts: []\n---\naccounts: []\n"):
        assert "expected " in fixture.import_acl(broken, code=1)


@case
def init_creates_private_files_and_a_context(fixture):
    directory = fixture.workdir / "new/keys"
    init = ("initSecurity", "--dir", "./new/keys/", "--host", "mq1.example.com,10.0.0.1,::1", "-u", "root")
    assert "would create" in fixture.run(*init, "--dry-run").stdout and not directory.parent.exists()
    output = fixture.run(*init).stdout
    contents = {path.name: path.read_text() for path in directory.iterdir()}
    assert sorted(contents) == FILES and stat.S_IMODE(directory.stat().st_mode) == 0o700, sorted(contents)
    assert {stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir()} == {0o600}
    assert contents["admin.credentials"].split("=")[-1].strip() not in output and "--context secure" in output
    assert contents["cluster.key"] != (fixture.security / "cluster.key").read_text()
    (context,) = fixture.json("context", "list")["contexts"]
    assert context["nameServers"] == "mq1.example.com:9876", context
    assert context["credentials"] == f"{directory}/admin.credentials", context

    def openssl(*args):
        return subprocess.run(["openssl", *args], cwd=directory, check=True, capture_output=True,
                              text=True).stdout

    verify = ("verify", "-x509_strict", "-CAfile", "ca.pem", "-purpose")
    openssl(*verify, "sslserver", "-verify_hostname", "mq1.example.com", "-verify_ip", "10.0.0.1",
            "server.pem")
    openssl(*verify, "sslclient", "admin.pem", "server.pem")
    assert openssl("x509", "-in", "admin.pem", "-noout", "-subject").replace(" ", "") == "subject=CN=root\n"
    assert fixture.json(*init)["created"] == []
    assert contents == {path.name: path.read_text() for path in directory.iterdir()}
    more = ("initSecurity", "--dir", directory, "--host", "mq2.example.com")
    assert "server.pem" in fixture.run(*more).stdout
    assert (directory / "server.key").read_text() == contents["server.key"]
    for host in ("mq1.example.com", "mq2.example.com"):
        openssl(*verify, "sslserver", "-verify_hostname", host, "server.pem")
    (directory / "cluster.key").unlink()
    assert "cluster.key is missing" in fixture.run(*more, code=1).stderr
    assert "the context secure exists" in fixture.run("initSecurity", "--dir", "unused", code=2).stderr
    for bad in (("--host", "a b"), ("--host", "10.0.0.256"), ("-u", 'a"b')):
        fixture.run("initSecurity", "--dir", "unused", "--no-context", *bad, code=2)
    assert not (fixture.workdir / "unused").exists()


@case
def init_adds_a_missing_recovery_account(fixture):
    recovery = ("--credentials", fixture.security / "recovery.credentials")
    fixture.run("getNamesrvConfig", *recovery)
    fixture.run("listUser", "-b", fixture.broker, *recovery)
    directory, init = fixture.workdir / "older", ("initSecurity", "--dir", "older", "--no-context")
    fixture.run(*init)
    (directory / "recovery.credentials").unlink()
    assert fixture.json(*init)["created"] == ["recovery.credentials"]
    conf = directory / "server.conf"
    conf.write_text(conf.read_text().partition("recoveryUser")[0])
    result = fixture.run(*init)
    assert f"append {directory}/recovery.conf" in result.stderr, result
    password = (directory / "recovery.credentials").read_text().split("=")[-1].strip()
    line = (directory / "recovery.conf").read_text()
    assert password not in line + result.stdout + result.stderr
    conf.write_text(conf.read_text() + line)
    assert "recovery" not in fixture.run(*init).stderr


@case
def init_context_reaches_the_cluster(fixture):
    fixture.run("initSecurity", "--dir", "security", "--context", "test", "-n", fixture.namesrv)
    assert "admin" in fixture.run("listUser", "-b", fixture.broker, "--context", "test").stdout


@case
def context_reports_what_it_overrides_and_removes(fixture):
    set_context = ("context", "set", "app", fixture.namesrv)
    fixture.run(*set_context, "--tls-ca", "security/ca.pem", *fixture.user("app"))
    (context,) = (row for row in fixture.json("context", "list")["contexts"] if row["name"] == "app")
    assert context["credentials"] == f"{fixture.workdir}/app.credentials", context
    assert f"tls-ca={fixture.security}/ca.pem" in context.values(), context
    route = ("topicRoute", "-t", fixture.topic("routed"))
    assert "ignoring ORBITMQ_ACCESS_KEY" in fixture.run(*route, "--context", "app").stderr
    assert fixture.run(*route, "--context", "app", *fixture.credentials("app")).stderr == ""
    fixture.run("context", "use", "app")
    ca = fixture.environment.pop("MQADMIN_TLS_CA")
    try:
        assert "only if you add --context app" in fixture.run(*route, code=3).stderr
    finally:
        fixture.environment["MQADMIN_TLS_CA"] = ca
    removed = fixture.run(*set_context).stdout.partition("removed")[2]
    assert "app.credentials" in removed and "ca.pem" in removed, removed


if __name__ == "__main__":
    sys.exit(main(SecuredFixture))
