#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests cluster.sh --secure.

usage: secure_test.py DISTRIBUTION_DIR MQNAMESRV MQBROKER MQADMIN [CASE...]
"""

import pathlib
import stat
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import case, run_cases, until
from scripts_test import TIMEOUT, Site


class SecureSite(Site):
    """An installation that includes mqadmin."""

    def admin(self, status, credentials, *args, code=0, input=""):
        """Runs mqadmin over TLS. Checks its exit code unless `code` is None."""
        signing = ["--credentials", credentials] if credentials else []
        result = subprocess.run(
            [self.bin / "mqadmin", *args, *signing, "-n", status["namesrvAddr"], "--tls-ca",
             f"{status['dir']}/security/ca.pem"], input=input, capture_output=True, text=True,
                                timeout=TIMEOUT,
            check=False, env={})
        assert code in (None, result.returncode), result
        return result


def masters(status):
    return [member["name"] for member in status["members"] if member["role"] == "master"]


@case
def secured_replicas_survive_master_loss(site):
    """Only granted users can send and consume, before and after a failover, and no secret leaks."""
    status = site.cluster("start", "3-replicas", "--secure")
    assert status["running"] and masters(status) == ["broker-n0"], status
    home = pathlib.Path(status["dir"])
    admin, shop = home / "security/admin.credentials", site.workdir / "shop.credentials"
    shop.write_text("access_key=shop\nsecret_key=shop-password\n")
    shop.chmod(0o600)
    create = ("updateTopic", "-c", "DefaultCluster", "-t", "orders", "-r", "1", "-w", "1")
    site.admin(status, None, *create, code=4)
    site.admin(status, None, "getNamesrvConfig", code=4)
    site.admin(status, None, "getSyncStateSet", "-a", status["controllerAddr"], code=4)
    site.admin(status, admin, *create)
    site.admin(status, admin, "createUser", "-c", "DefaultCluster", "-u", "shop", "--password-file", "-",
               input="shop-password")
    site.admin(status, admin, "grant", "-u", "shop", "-t", "orders", "--producer", "--consumer", "-g", "shop")
    until(lambda: site.admin(status, None, "topicRoute", "-t", "orders", code=None).returncode == 0,
          TIMEOUT, "the topic has a route")
    site.admin(status, shop, "produce", "-t", "orders", input="before\n")
    site.admin(status, admin, "createAcl", "-c", "DefaultCluster", "-s", "shop", "-r", "Cluster:*", "-a",
               "Get",
               "-d", "Allow")
    report = site.admin(status, shop, "doctor", code=None).stdout
    assert "3 controllers, 3 brokers" in report, report
    findings = [line for line in report.splitlines() if line.startswith(("ERROR", "WARNING"))]
    assert all("disk usage" in line for line in findings), report

    site.run("cluster.sh", "kill", "3-replicas", "broker-n0")
    until(lambda: masters(site.cluster("status", "3-replicas", code=1)), TIMEOUT, "a master is elected")
    produce = ("produce", "-t", "orders")
    until(lambda: site.admin(status, shop, *produce, input="after\n", code=None).returncode == 0, TIMEOUT,
          "a send succeeds")
    consume = ("consume", "-t", "orders", "-g", "shop", "-e")
    assert set(site.admin(status, shop, *consume).stdout.split()) == {"before", "after"}
    assert "username cannot be null" in site.admin(status, None, "produce", "-t", "orders", input="x\n",
                                                   code=4).stderr
    output = site.run("cluster.sh", "start", "3-replicas").stdout
    assert f"--credentials {admin}" in output, output
    shop.write_text("access_key=shop\nsecret_key=wrong")
    warning = site.run("cluster.sh", "status", "3-replicas", "--credentials", shop, code=1).stderr
    assert "reject this script's credentials" in warning, warning

    password = admin.read_text().split("=")[-1].strip()
    visible = [pathlib.Path(f"/proc/{pid}/cmdline") for pid in site.running()]
    visible += [*home.glob("*/log"), *home.glob("*/out"), *home.rglob("audit.jsonl")]
    recovery = home / "security/recovery.credentials"
    for secret in (password, recovery.read_text().split("=")[-1].strip(), "shop-password",
                   (home / "security/cluster.key").read_text().strip()):
        assert secret not in output and not [path for path in visible if secret.encode() in path.read_bytes()]
    assert stat.S_IMODE(home.stat().st_mode) == 0o700
    admin.unlink()
    recovery.unlink()
    site.run("cluster.sh", "status", "3-replicas",
             environment={"ORBITMQ_ACCESS_KEY": "admin", "ORBITMQ_SECRET_KEY": password})
    site.run("cluster.sh", "stop", "3-replicas")
    assert not site.running(), site.running()


@case
def named_super_user_administers_every_server(site):
    """A changed password stops working on the controllers, and the recovery account needs no broker."""
    status = site.cluster("start", "3-replicas", "--secure")
    security = pathlib.Path(status["dir"], "security")
    admin, recovery, alice = (security / f"{name}.credentials" for name in ("admin", "recovery", "alice"))
    alice.write_text("access_key=alice\nsecret_key=alice-password\n")
    alice.chmod(0o600)
    cluster, controllers = ("-c", "DefaultCluster"), ("-a", status["controllerAddr"])
    site.admin(status, admin, "createUser", *cluster, "-u", "alice", "-t", "Super", "--password-file", "-",
               input="alice-password")
    site.admin(status, alice, "updateUser", *cluster, "-u", "admin", "--password-file", "-",
               input="another-password")
    until(lambda: site.admin(status, admin, "getSyncStateSet", *controllers, code=None).returncode == 4,
          TIMEOUT, "the old password is denied")
    site.admin(status, alice, "updateTopic", *cluster, "-t", "scratch", "-o", "true")
    site.admin(status, alice, "electMaster", "-bn", "broker-a", "-b", "2")
    site.admin(status, alice, "deleteTopic", *cluster, "-t", "scratch")
    site.run("cluster.sh", "kill", "3-replicas")
    site.run("cluster.sh", "start", "3-replicas", "namesrv-n0", "namesrv-n1", "namesrv-n2")
    site.admin(status, admin, "getNamesrvConfig", code=4)
    clean = ("cleanBrokerMetadata", *controllers, "-bn", "broker-a")
    until(lambda: site.admin(status, recovery, *clean, code=None).returncode == 0, TIMEOUT,
          "the recovery account has removed the replica group")
    site.run("cluster.sh", "kill", "3-replicas")


@case
def running_cluster_is_secured_by_a_restart(site):
    """Also covers a NameServer without a configuration file, and a broker's file that is re-created."""
    (site.workdir / "own").mkdir()
    (site.workdir / "own/broker.conf").write_text("brokerName=a")
    site.cluster("start", "own")
    site.fails("start", "own", "--secure", messages=["running without access control"])
    site.fails("restart", "own", "broker", "--secure",
               messages=["namesrv-1 is running without access control"])
    site.fails("stop", "own", "--secure", code=2, messages=["only to start and restart"])
    status = site.cluster("restart", "own", "--secure")
    assert status["running"], status
    pathlib.Path(status["dir"], "broker/broker.conf").unlink()
    assert site.cluster("restart", "own", "broker")["running"]
    site.admin(status, None, "getNamesrvConfig", code=4)
    site.admin(status, None, "updateTopic", "-c", "DefaultCluster", "-t", "orders", code=4)
    site.cluster("kill", "own")


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: SecureSite(sys.argv[1:5], workdir), sys.argv[5:]))
