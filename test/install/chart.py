# SPDX-License-Identifier: Apache-2.0
"""Renders the Helm chart without a cluster, and downloads the programs that its tests need."""

import copy
import json
import shutil

import yaml

from containers import DISTRIBUTION, run
from harness.downloads import install, install_from_conda

CHART = DISTRIBUTION / "helm/orbitmq"
NAMESPACE = "messaging"
TEMPLATE = ("helm", "template", "orbitmq", CHART, "-n", NAMESPACE, "--kube-version", "1.28.0",
            "--set", "allowOfflineSecrets=true")
# kubernetes_test.py covers Helm 4.
HELM_VERSION = "3.19.0"
# Takes the templates' branches that the defaults do not.
CUSTOMIZED = yaml.safe_load("""
image: {pullSecrets: [{name: registry}]}
groups:
  - name: broker-a
  - {name: broker-b, replicas: 5, options: {maxMessageSize: 8388608, traceOn: false}}
broker:
  options: {traceOn: true}
  env: [{name: TZ, value: UTC}]
  storage: {className: fast}
  nodeSelector: {pool: messaging}
  tolerations: [{key: dedicated, operator: Exists}]
  podAnnotations: {team: platform}
  backup: {claim: backups}
spread: {nodes: preferred, zones: required}
auth: {existingSecret: own-auth}
tls: {existingSecret: own-tls}
console: {hosts: [mq.example.com], tlsSecret: own-https, env: [{name: TZ, value: UTC}]}
networkPolicy: {monitoring: []}
seLinuxLevel: ""
platformAssignsUser: true
""")
WITH_BUCKET = yaml.safe_load("""
bucket: {url: "s3://mq-data/prod/?region=eu-west-1&addressing=path", existingSecret: s3}
broker: {serviceAccountName: mq, env: [{name: https_proxy, value: proxy}]}
""")


def provide_helm(prefix):
    """Debian has no Helm. Compiling it is slow, but needs only Go, which the extended suite installs."""
    if shutil.which("helm"):
        return
    if shutil.which("micromamba"):
        install_from_conda(prefix, f"kubernetes-helm={HELM_VERSION}")
    else:
        install(prefix, ["env", f"GOBIN={prefix}/bin", "go", "install", "-gcflags=all=-N -l",
                         f"helm.sh/helm/v3/cmd/helm@v{HELM_VERSION}"])


def render(values=None, flags=()):
    """Returns the objects by kind and name."""
    text = run(*TEMPLATE, *flags, "-f", "-", input=json.dumps(values or {}))
    documents = [item for document in yaml.load_all(text, yaml.CSafeLoader)
                 for item in document.get("items", [document])]
    objects = {(document["kind"], document["metadata"]["name"]): document for document in documents}
    assert len(objects) == len(documents), "two objects have the same name"
    return objects


def workloads(objects):
    """Yields the names and specifications of the StatefulSets, Deployments and jobs, in that order."""
    for wanted in ("StatefulSet", "Deployment", "CronJob"):
        for name in sorted(name for kind, name in objects if kind == wanted):
            spec = objects[wanted, name]["spec"]
            yield name, spec["jobTemplate"]["spec"] if wanted == "CronJob" else spec


def selected(objects, labels):
    """Returns the names of the workloads whose pods have these labels."""
    return [name for name, spec in workloads(objects)
            if labels.items() <= spec["template"]["metadata"]["labels"].items()]


def pods(objects):
    """Yields the pods that the controllers of Kubernetes would create."""
    for name, spec in workloads(objects):
        for index in range(spec.get("replicas", 1)):
            pod = copy.deepcopy(spec["template"])
            pod["metadata"].update(name=f"{name}-{index}", namespace=NAMESPACE)
            if "serviceName" in spec:
                # The test starts all pods concurrently, and resolves their names before they are ready.
                assert spec["podManagementPolicy"] == "Parallel"
                assert objects["Service", spec["serviceName"]]["spec"]["publishNotReadyAddresses"]
                pod["metadata"]["labels"]["apps.kubernetes.io/pod-index"] = str(index)
                pod["spec"]["subdomain"] = spec["serviceName"]
                volume = spec["volumeClaimTemplates"][0]["metadata"]["name"]
                pod["spec"]["volumes"].append(
                    {"name": volume, "persistentVolumeClaim": {"claimName": f"{volume}-{name}-{index}"}})
            yield pod
