#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes data/RELEASE.tar.xz with the programs of a release, for release_data.py. Requires root.

With --kill, it ends the servers with SIGKILL, and writes data/RELEASE-killed.tar.xz.
"""

import argparse
import contextlib
import json
import pathlib
import socket
import sys
import tarfile
import time

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../tools"]

import release_features_3  # noqa: F401 (registers its features)
from harness import check, isolate
from harness.network import execute, ip
from release_cluster import ADMIN, BROKER_NAME, PASSWORD, PORTS, SOON_SECONDS, ReleaseCluster, address
from release_features import DELAY_LEVELS, DISTANT_DAYS, FEATURES

# A backup records its host and directory, so the script uses neutral ones in private namespaces.
HOST, ROOT = "example", pathlib.Path("/var/opt")
# A crash may repeat what was consumed or delivered since the offsets were last saved.
OFFSETS_SAVED_SECONDS = 11
COMMON = f"""bindAddress=127.0.0.1
authenticationEnabled=true
authorizationEnabled=true
clusterKeyFile=conf/cluster.key
initAuthenticationUser={json.dumps({"username": ADMIN, "password": PASSWORD})}
"""
BROKER = f"""brokerName={BROKER_NAME}
brokerIP1=127.0.0.1
flushDiskType=SYNC_FLUSH
autoCreateTopicEnable=false
traceTopicEnable=true
messageDelayLevel={DELAY_LEVELS}
timerMaxDelaySec={DISTANT_DAYS * 86400}
fileReservedTime={DISTANT_DAYS * 24}
cleanFileForciblyEnable=false
maxMessageSize=8192
mappedFileSizeCommitLog=81920
mappedFileSizeConsumeQueue=600
mapperFileSizeBatchConsumeQueue=460
mappedFileSizeTimerLog=4096
maxHashSlotNum=32
maxIndexNum=100
"""


def configure(directory, namesrvs, brokers, features):
    """Writes the files in conf/. Several brokers get a controller in each NameServer."""
    namesrv, broker = "", f"{BROKER}namesrvAddr={';'.join(map(address, namesrvs))}\n"
    if "LightQueues" in features:
        broker += "enableLmq=true\nenableMultiDispatch=true\n"
    if "TieredStorage" in features:
        broker += f"tieredStoreUrl=s3://bucket?endpoint=http://{address('s3')}&region=any\nretentionBytes=1\n"
        (directory / "s3").mkdir(parents=True)
    if len(brokers) > 1:
        peers = ";".join(f"{name}-{address(name, 2)}" for name in namesrvs)
        namesrv = (f"enableControllerInNamesrv=true\ncontrollerDLegerPeers={peers}\ncontrollerDLegerGroup=g\n"
                   "controllerDLegerSelfId={name}\ncontrollerStorePath={name}/controller\n")
        controllers = ";".join(address(name, 2) for name in namesrvs)
        broker += f"enableControllerMode=true\ncontrollerAddr={controllers}\nminInSyncReplicas=2\n"
    conf = directory / "conf"
    conf.mkdir(parents=True)
    (conf / "cluster.key").write_text("this-cluster-key-is-public-and-only-for-tests\n")
    for names, text in ((namesrvs, namesrv + "kvConfigPath={name}/kvConfig.json\n"),
                        (brokers, broker + "storePathRootDir={name}\n")):
        for name in names:
            (conf / f"{name}.conf").write_text(f"listenPort={PORTS[name]}\n{COMMON}{text.format(name=name)}")
    if "Mirror" in features:
        (conf / "source.conf").write_text(f"{BROKER}listenPort={PORTS['b1']}\ngrpcServerPort=0\n")
    for path in conf.iterdir():
        path.chmod(0o600)
    # As under systemd, the servers must then save changed options in their data directories.
    execute("mount", "--bind", "-o", "ro", conf, conf)


def write(binaries, directory, namesrvs, brokers, features, kill):
    configure(directory, namesrvs, brokers, features)
    with contextlib.closing(ReleaseCluster(binaries, directory)) as cluster:
        cluster.start()
        level = min(server["formatLevelMax"] for server in cluster.json("formatLevel")["servers"])
        cluster.run("raiseFormatLevel", "--level", level, "--yes")
        chosen = {name: kind for name, kind in FEATURES.items() if name in features and kind.level <= level}
        # These take their time, so they precede the features whose messages become due.
        facts = {name: kind.write(cluster) for name, kind in chosen.items() if kind.level == 3}
        began = time.monotonic()
        facts |= {name: kind.write(cluster) for name, kind in chosen.items() if name not in facts}
        if kill:
            time.sleep(OFFSETS_SAVED_SECONDS)
            # It is verified first, because it ends a transaction that the others do not expect.
            facts = {"LastWrites": FEATURES["LastWrites"].write(cluster)} | facts
            cluster.kill()
        else:
            cluster.stop()
        check(time.monotonic() - began < SOON_SECONDS, "pending messages became due; use an idle machine")
        if directory.name == "single" and not kill:
            cluster.mqstore("backup", brokers[0], "backup")
    (directory / "features.json").write_text(json.dumps(facts, indent=2) + "\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin_dir", type=pathlib.Path)
    parser.add_argument("--kill", action="store_true")
    arguments = parser.parse_args()
    binaries, kill = arguments.bin_dir.resolve(), arguments.kill
    release = json.loads(execute(binaries / "mqadmin", "--version", "--json"))["version"]
    target = pathlib.Path(sys.path[0], "data", f"{release}{'-killed' if kill else ''}.tar.xz")
    if target.exists():
        sys.exit(f"error: {target} exists; delete it only if {release} has not been released")
    isolate("--net", "--mount", "--uts")
    ip("link", "set", "lo", "up")
    socket.sethostname(HOST)
    execute("mount", "-t", "tmpfs", "tmpfs", ROOT)
    # Tiered storage has a broker of its own, because the other features need their local log.
    write(binaries, ROOT / "tiered", ["n0"], ["b0"], {"TieredStorage"}, kill)
    local = set(FEATURES) - {"TieredStorage", "LastWrites"}
    # Replicas and controllers can replace a file that a release fails to read. A single broker cannot.
    write(binaries, ROOT / "single", ["n0"], ["b0"], local - {"Elections", "LightQueues", "LiteTopics"}, kill)
    # With light queues, a broker keeps all committed offsets in a different file.
    write(binaries, ROOT / "light", ["n0"], ["b0"], {"LightQueues", "LiteTopics"}, kill)
    write(binaries, ROOT / "replicated", ["n0", "n1", "n2"], ["b0", "b1"],
          local - {"Mirror", "FilterHolds"}, kill)
    with tarfile.open(target, "x:xz", format=tarfile.GNU_FORMAT) as archive:
        for directory in sorted(ROOT.iterdir()):
            archive.add(directory, directory.name)
    print(f"wrote {target} ({target.stat().st_size} bytes); test it after {SOON_SECONDS} seconds")


if __name__ == "__main__":
    main()
