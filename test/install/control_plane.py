# SPDX-License-Identifier: Apache-2.0
"""Runs the real control plane and DNS server of Kubernetes, with a substitute for the nodes.

The caller must be root in private network, mount and PID namespaces.
"""

import contextlib
import http.client
import json
import os
import shutil
import ssl
import sys
import threading
import time
import traceback

from chart import NAMESPACE
from containers import HOST, WAIT_SECONDS, Container, Network, fetch, in_background, run
from harness import until
from harness.downloads import install_from_conda
from pods import Pod, resolver_options

PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "coredns", "kubectl",
            "helm")
PACKAGES = ("kubernetes-server=1.34", "kubernetes-client=1.34", "kubernetes-helm=4.2", "etcd", "coredns")
CONTROLLERS = ("statefulset,deployment,replicaset,job,disruption,endpointslice,serviceaccount,"
               "persistentvolume-binder,pvc-protection,pv-protection,garbagecollector")
# With two nodes in a zone, keeping pods on different nodes does not yet spread them over the zones.
ZONES = {f"node-{zone}{number}": zone for zone in "abc" for number in (1, 2)}
IN_NAMESPACE = f"namespaces/{NAMESPACE}"
# The cache times are those that kubeadm configures.
COREFILE = """.:53 {
  kubernetes cluster.local {
    kubeconfig %s test
    ttl 30
  }
  cache 30
  template ANY ANY svc {
    rcode NXDOMAIN
  }
}
"""
_thread = threading.local()


def provide_programs(prefix):
    if missing := [name for name in PROGRAMS if not shutil.which(name)]:
        if not shutil.which("micromamba"):
            sys.exit(f"error: install {', '.join(missing)}; or install micromamba, which then downloads them")
        install_from_conda(prefix, *PACKAGES)


def api(path, method="GET", body=None):
    """Calls the core API. Returns None if the object does not exist, or already exists."""
    if time.monotonic() > getattr(_thread, "reuse_until", 0):  # The server closes idle connections.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        _thread.connection = http.client.HTTPSConnection(HOST, 6443, timeout=WAIT_SECONDS, context=context)
    _thread.reuse_until = time.monotonic() + 30
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    _thread.connection.request(method, f"/api/v1/{path}", body and json.dumps(body),
                               {"Authorization": "Bearer test", "Content-Type": kind})
    response = _thread.connection.getresponse()
    result = json.load(response)
    assert response.status in (200, 201, 404, 409), result
    return result if response.status < 400 else None


def find(kind, name):
    return api(f"{IN_NAMESPACE}/{kind.lower()}s/{name}")


def start(sandbox, scratch, image):
    """Starts a cluster, points kubectl, Helm and the resolver at it, and returns its Nodes."""
    def spawn(program, *arguments):
        return sandbox.start(program, *arguments, log=scratch / f"{program}.log", on_line=lambda _: None)

    network, config, key = Network(), scratch / "kubeconfig", scratch / "accounts.key"
    os.environ.update(KUBECONFIG=str(config), HOME=str(scratch))
    run("kubectl", "config", "set-cluster", "test", "--server=https://127.0.0.1:6443",
        "--insecure-skip-tls-verify")
    run("kubectl", "config", "set-credentials", "test", "--token=test")
    run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=test", "--namespace", NAMESPACE)
    run("kubectl", "config", "use-context", "test")
    run("openssl", "genrsa", "-out", key, 2048)
    (scratch / "tokens").write_text("test,admin,admin,system:masters\n")
    spawn("etcd", "--data-dir", scratch / "etcd", "--unsafe-no-fsync")
    server = spawn(
        "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir", scratch / "certificates",
        "--token-auth-file", scratch / "tokens", "--authorization-mode=RBAC", "--advertise-address", HOST,
        "--service-account-key-file", key, "--service-account-signing-key-file", key,
        "--service-account-issuer=test", "--service-cluster-ip-range=10.96.0.0/24",
        "--disable-admission-plugins=TaintNodesByCondition")
    until(lambda: fetch(f"{HOST}:6443/readyz", "https"), WAIT_SECONDS,
          lambda: f"the API server is ready:\n{server.tail()}", interval=1)
    common = ("--kubeconfig", config, "--leader-elect=false", "--secure-port=0")
    spawn("kube-controller-manager", *common, "--controllers", CONTROLLERS)
    spawn("kube-scheduler", *common)
    (scratch / "Corefile").write_text(COREFILE % config)
    spawn("coredns", "-conf", scratch / "Corefile")
    (scratch / "resolv.conf").write_text(f"nameserver {HOST}\n{resolver_options(NAMESPACE)}")
    run("mount", "--bind", scratch / "resolv.conf", "/etc/resolv.conf")
    api("namespaces", "POST",
        {"metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    return Nodes(scratch, image, network)


class Nodes:
    """Takes the place of the kubelets and of a volume provisioner.

    `containers` maps a pod's name to its latest Container. `problems` lists what a real kubelet would conceal
    by restarting a container or stopping it anyway: a crash, a failed hook or an unclean shutdown.
    """

    def __init__(self, scratch, image, network):
        self.containers, self.problems, self._hooks_may_fail = {}, [], False
        self._scratch, self._image, self._network = scratch, image, network
        capacity = {"cpu": "8", "memory": "32Gi", "pods": "50"}
        for name, zone in ZONES.items():
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
            api("nodes", "POST", {"metadata": {"name": name, "labels": labels}, "status": {
                "capacity": capacity, "conditions": [{"type": "Ready", "status": "True"}]}})
        in_background(self._watch)

    @contextlib.contextmanager
    def tolerating_failed_hooks(self):
        self._hooks_may_fail = True
        try:
            yield
        finally:
            self._hooks_may_fail = False

    @contextlib.contextmanager
    def _recording(self, subject):
        try:
            yield
        except Exception:
            self.problems.append(f"{subject}: {traceback.format_exc()}")

    def _watch(self):
        deletions = {}
        with self._recording("nodes"):
            while True:
                for claim in api("persistentvolumeclaims")["items"]:
                    if "volumeName" not in claim["spec"]:
                        self._provision(claim["metadata"], claim["spec"])
                for manifest in api("pods?fieldSelector=spec.nodeName!=")["items"]:
                    uid = manifest["metadata"]["uid"]
                    if uid not in deletions:
                        deletions[uid] = threading.Event()
                        pod = Pod(manifest, find, self._scratch, self._image)
                        in_background(self._run, pod, deletions[uid])
                    if "deletionTimestamp" in manifest["metadata"]:
                        deletions[uid].set()
                time.sleep(1)

    @staticmethod
    def _provision(metadata, spec):
        api("persistentvolumes", "POST", {"metadata": {"name": metadata["uid"]}, "spec": {
            "capacity": spec["resources"]["requests"], "accessModes": spec["accessModes"],
            "hostPath": {"path": "/unused"},
            "claimRef": {key: metadata[key] for key in ("name", "namespace", "uid")}}})

    def _run(self, pod, deleted):
        with self._recording(pod.name):
            if pod.spec["restartPolicy"] != "Always":
                succeeded = all(self._start(pod, spec).process.wait() == 0 for spec in pod.specs())
                self._report(pod, "Succeeded" if succeeded else "Failed")
                deleted.wait()
            else:
                container = self._start(pod, *pod.specs())
                self._probe(pod, container, deleted)
                began, tolerant = time.monotonic(), self._hooks_may_fail
                if pod.hook:
                    with contextlib.suppress(AssertionError) if tolerant else self._recording(pod.name):
                        run(*container.exec_command(pod.hook), timeout=container.spec.stop_seconds)
                container.spec.stop_seconds -= time.monotonic() - began
                container.stop()
                self._network.detach(container.address)
            api(f"{IN_NAMESPACE}/pods/{pod.name}", "DELETE",
                {"gracePeriodSeconds": 0, "preconditions": {"uid": pod.metadata["uid"]}})

    def _start(self, pod, spec):
        container = Container(self._image, self._network, spec)
        container.start()
        self.containers[pod.name] = container
        return container

    def _probe(self, pod, container, deleted):
        probe, ready, failures = pod.main["readinessProbe"], False, 0
        self._report(pod, "Running")
        first_probe = time.monotonic() + probe.get("initialDelaySeconds", 0)
        while not deleted.wait(probe["periodSeconds"]):
            assert container.process.poll() is None, f"it exited:\n{container.log.read_text()[-2000:]}"
            pod.update_files()
            if time.monotonic() >= first_probe:
                failures = 0 if pod.passes("readinessProbe", container.address) else failures + 1
                if failures == (probe["failureThreshold"] if ready else 0):
                    ready = not ready
                    self._report(pod, "Running", ready)

    def _report(self, pod, phase, ready=False):
        condition = {"type": "Ready", "status": str(ready),
                     "lastTransitionTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}
        api(f"{IN_NAMESPACE}/pods/{pod.name}/status", "PATCH", {"status": {
            "phase": phase, "podIP": self.containers[pod.name].address, "conditions": [condition]}})
