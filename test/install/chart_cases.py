# SPDX-License-Identifier: Apache-2.0
"""The cases of release_test.py that only render the Helm chart."""

import json
import re

import yaml

import chart
from containers import DISTRIBUTION, expect_failure
from pods import contents


def chart_rejects_bad_values(_):
    for setting, message in (
            ("brokers.replicas=3", "brokers"), ("broker.replicas=2", "replicas"),
            ("groups[0].name=Broker_A", "pattern"), ("groups[0].name=" + "a" * 38, "at most 45"),
            ("groups[0].name=a,groups[1].name=a", "already in use"), ("broker.storage.size=1GB", "size"),
            ("broker.options.minInSyncReplicas=3", "less than replicas"),
            ("namesrv.options.authenticationEnabled=false", "the chart sets"),
            ("broker.options.innerClientAuthenticationCredentials=x", "is a secret"),
            ("allowOfflineSecrets=false", "could replace those in use")):
        expect_failure(message, *chart.TEMPLATE, "--set", setting)


def every_container_has_requests_and_the_user_can_be_left_to_the_platform(_):
    for values, user in ((chart.WITH_BUCKET, 10001), (chart.CUSTOMIZED, None)):
        for name, workload in chart.workloads(chart.render(values)):
            pod = workload["template"]["spec"]
            assert pod["securityContext"].get("runAsUser") == user, name
            assert pod.get("restartPolicy") != "Never", name
            for container in pod.get("initContainers", []) + pod["containers"]:
                assert container["resources"]["requests"], (name, container["name"])


def chart_keeps_groups_and_secrets_apart(_):
    one, two = chart.render(), chart.render({"groups": [{"name": "broker-a"}, {"name": "broker-b"}]})
    changed = [key for key in one if key[0] != "Secret" and one[key] != two[key]]
    assert sorted(changed) == [("ConfigMap", f"orbitmq-{name}") for name in ("installation", "prometheus")]
    public = json.dumps([document for (kind, _), document in one.items() if kind != "Secret"])
    assert not any(secret in public for secret in contents(one["Secret", "orbitmq-auth"]).values())

    objects = chart.render(chart.CUSTOMIZED, ["--is-upgrade"])
    assert not re.search('"Secret"|orbitmq-(auth|tls|console-tls)', json.dumps(list(objects.values())))
    servers = ["orbitmq-broker-a", "orbitmq-broker-b", "orbitmq-namesrv"]
    for name in servers:
        for kind in ("StatefulSet", "PodDisruptionBudget"):
            assert chart.selected(objects, objects[kind, name]["spec"]["selector"]["matchLabels"]) == [name]
            assert {"keep", "Prune=false"} <= set(objects[kind, name]["metadata"]["annotations"].values())
    assert chart.selected(objects, objects["Service", "orbitmq"]["spec"]["selector"]) == servers
    assert chart.selected(objects, objects["Service", "orbitmq-grpc"]["spec"]["selector"]) == servers[:2]
    pods = (objects["StatefulSet", name]["spec"]["template"] for name in servers[:2])
    first, second = (pod["metadata"]["annotations"]["orbitmq/configuration"].split() for pod in pods)
    assert set(second) - set(first) == {"brokerName=broker-b", "maxMessageSize=8388608", "traceOn=false"}
    _, clients = objects["NetworkPolicy", "orbitmq"]["spec"]["ingress"]
    assert clients["from"] and not {port["port"] for port in clients["ports"]} & {5557, 9878, 10912}


def chart_bucket_holds_the_archive_and_the_backups(_):
    pods = {name: spec["template"] for name, spec in chart.workloads(chart.render(chart.WITH_BUCKET))}
    address = "s3://mq-data/prod/{}?region=eu-west-1&addressing=path".format
    options = pods["orbitmq-broker-a"]["metadata"]["annotations"]["orbitmq/configuration"].split()
    assert {f"tieredStoreUrl={address('archive')}", "tieredStoreFileReservedTime=720"} <= set(options)
    broker, job = (pods.pop(name)["spec"] for name in ("orbitmq-broker-a", "orbitmq-broker-a-backup"))
    steps = [job["initContainers"][1], *job["containers"]]
    assert [address("backups/broker-a") in entry["command"] for entry in steps] == [True, True]
    for pod, container in ((broker, broker["containers"][0]), (job, steps[0]), (job, steps[1])):
        assert pod["serviceAccountName"] == "mq"
        assert {"name": "bucket", "secret": {"secretName": "s3", "defaultMode": 0o440}} in pod["volumes"]
        assert "/etc/orbitmq/bucket" in [mount["mountPath"] for mount in container["volumeMounts"]]
        assert {"AWS_SHARED_CREDENTIALS_FILE", "https_proxy"} <= {entry["name"] for entry in container["env"]}
    assert not re.search("bucket|serviceAccountName", json.dumps(pods))
    for message, values in (("remove backup.claim", "bucket.url=s3://abc,broker.backup.claim=c"),
                            ("needs bucket.url", "bucket.existingSecret=s3"),
                            ("url", "bucket.url=s3://key:secret@abc")):
        expect_failure(message, *chart.TEMPLATE, "--set", values)


def chart_gives_the_operator_the_shipped_rules(_):
    objects = chart.render({"monitoring": {"operator": True, "labels": {"release": "stack"}}})
    rule, monitor = (objects[kind, "orbitmq-prometheus"] for kind in ("PrometheusRule", "PodMonitor"))
    missing, = rule["spec"]["groups"].pop()["rules"]
    assert set(missing["expr"].split(" or ")) == {
        f'absent(up{{job="orbitmq/messaging/orbitmq", instance="{pod["metadata"]["name"]}"}})'
        for pod in chart.pods(objects) if "orbitmq/server" in pod["metadata"]["labels"]}
    assert rule["spec"] == yaml.safe_load((DISTRIBUTION / "monitoring/alerts.yaml").read_text())
    assert rule["metadata"]["labels"]["release"] == monitor["metadata"]["labels"]["release"] == "stack"
    scraped = chart.selected(objects, monitor["spec"]["selector"]["matchLabels"])
    assert scraped == ["orbitmq-broker-a", "orbitmq-namesrv"]


CASES = (
    chart_rejects_bad_values,
    every_container_has_requests_and_the_user_can_be_left_to_the_platform,
    chart_keeps_groups_and_secrets_apart,
    chart_bucket_holds_the_archive_and_the_backups,
    chart_gives_the_operator_the_shipped_rules,
)
