# SPDX-License-Identifier: Apache-2.0
"""The cases of api_test.py about cursors, and about what the console says of the cluster's state."""

import json
import pathlib
import signal
import time

import scenes
from api_client import Api
from harness import eventually
from lite_api_cases import all_pages
from standalone import ROOT_USER, Standalone, first_item


def all_items(api, path, **parameters):
    return [item for page in all_pages(api, path, **parameters) for item in page]


def jobs_report_outcomes_and_can_be_stopped(plain, _):
    api = plain.api
    for outcome in ("resent", "alreadyResent"):
        job = api.await_job(api.call("POST", "/groups/shipping/dead-letters/resend", 202)["job"])
        assert job["state"] == "succeeded" and {one["outcome"] for one in job["outcomes"]} == {outcome}, job
    job = api.await_job(api.call("POST", "/groups/shipping/dead-letters/discard", 202)["job"])
    assert (job["state"], job["result"]["discarded"]) == ("succeeded", 0), job
    row = first_item(api, "/topics", kind="deadLetter", q="shipping")
    assert row["messages"] > 0 and row["deadLetters"] == api.get("/groups/shipping")["deadLetters"] == 0, row
    api.call("POST", "/topics/ids/messages", body="x", dryRun=True)
    job = api.call("POST", "/replica-groups/a/drain", 202, wait=True)["job"]
    eventually(lambda: api.call("POST", "/topics/ids/messages", 404, body="x"))
    api.call("DELETE", f"/jobs/{job}")
    stopped = api.await_job(job)
    assert (stopped["state"], stopped["result"].get("safeToStop")) == ("cancelled", False), stopped
    api.call("DELETE", "/replica-groups/a/drain")
    api.get("/jobs/99", 404)


def cursor_survives_the_removal_of_earlier_rows(plain, _):
    api, names = plain.api, [f"paged-{number}" for number in range(6)]
    for name in names:
        plain.create(name, queues=1)
    eventually(lambda: api.get("/topics", q="paged-", sort="queues")["items"][5])
    for sort in ("name", "queues"):
        first = api.get("/topics", q="paged-", sort=sort, limit=2)
        api.call("DELETE", f"/topics/{names.pop(0)}")
        second = api.get("/topics", q="paged-", sort=sort, limit=2, cursor=first["cursor"])
        assert [row["name"] for row in second["items"]] == names[1:3], second
        assert (second["offset"], second["previous"]) == (1, None), second
    pages = all_pages(api, "/topics", q="paged-", order="desc", limit=3, namesOnly="true")
    assert [[row["name"] for row in page] for page in pages] == [names[:0:-1], names[:1]]
    assert pages[0][0]["queues"] is None
    for path in ("/topics", "/brokers", "/topics/paged-5/timers", "/groups/any/in-flight"):
        assert "cursor must be" in api.get(path, 400, cursor="zz")["error"]


def pending_messages_are_paged_across_replica_groups(plain, _):
    first = Standalone(plain.sandbox, "paged-a")
    second = Standalone(plain.sandbox, "paged-b", f"--set=brokerName=b,namesrvAddr={first.namesrv}")
    api, due_ms = first.api, int(time.time() + 3600) * 1000
    eventually(lambda: first.shell(f"mqadmin clusterList | grep {second.broker}"))
    first.create("pending", queues=1)
    first.shell("mqadmin updateSubGroup -c DefaultCluster -g poppers")
    for name, broker in (("a", first.broker), ("b", second.broker)):
        scenes.send_timers(broker, "pending", (f"{name}{number}" for number in range(125)), due_ms)
        scenes.send_numbered(broker, "pending", range(12))
        scenes.pop(broker, "poppers", "pending", 12)
    scenes.open_transactions(first.broker, "pending", (f"open-{number}" for number in range(1100)))

    def each_once(path, count, identity, limit):
        items = all_items(api, path, limit=limit)
        assert len(items) == len({identity(item) for item in items}) == count, (path, len(items))

    eventually(lambda: each_once("/topics/pending/timers", 250, lambda timer: timer["msgId"], 100))
    each_once("/groups/poppers/in-flight", 24, lambda held: (held["brokerName"], held["offset"]), 5)
    each_once("/transactions", 1100, lambda half: half["msgId"], 500)
    by_age = all_items(api, "/transactions", sort="ageMs", order="desc", limit=500)
    assert len({half["msgId"] for half in by_age}) == 1100 and by_age[0]["msgId"] == "open-0"
    # The member knows only the first broker, so the retry topic is only there.
    first.shell("mqadmin updateSubGroup -c DefaultCluster -g partial")
    for broker in (first.broker, second.broker):
        scenes.commit(broker, "partial", "pending", 2)
    queue = {"brokerName": "a", "queueId": 0, "topic": "pending"}
    with scenes.member(first.broker, "partial", queue, cachedMsgCount=1, cachedMsgMinOffset=2):
        eventually(lambda: api.get("/topics/%25RETRY%25partial"))
        assert api.get("/groups/partial")["lag"] == first_item(api, "/groups", q="partial")["lag"] == 20
    second.process.child.send_signal(signal.SIGSTOP)
    incomplete = api.get("/topics/pending/timers", limit=100)
    second.process.child.send_signal(signal.SIGCONT)
    later = api.get("/topics/pending/timers", limit=100, cursor=incomplete["cursor"])
    assert "an earlier page was incomplete" in later["warnings"][0], later["warnings"]
    second.process.kill()
    first.process.kill()


def group_list_agrees_with_the_page_about_a_stuck_call(plain, _):
    api, queue = plain.api, {"brokerName": "a", "queueId": 0, "topic": "blocked"}
    plain.create("blocked", queues=1)
    scenes.send_numbered(plain.broker, "blocked", range(10))
    for group, model in (("sharing", "CLUSTERING"), ("everybody", "BROADCASTING")):
        plain.shell(f"mqadmin updateSubGroup -c DefaultCluster -g {group} -d true")
        if model == "CLUSTERING":
            scenes.commit(plain.broker, group, "blocked", 3)
        with scenes.member(plain.broker, group, queue, model, cachedMsgCount=1, cachedMsgMinOffset=3):
            page, row = api.get(f"/groups/{group}"), first_item(api, "/groups", q=group)
            assert (page["state"], page["lag"]) == (row["state"], row["lag"]) == ("stuck", 7), (page, row)
            assert page["diagnosis"] == ("stuck queue: blocked queue 0 of a; member has been in one listener "
                                         "call for 90 s, with offset 3, message THE-ID"), page
            assert json.loads(plain.shell(f"mqadmin why {group} --json"))["diagnosis"] == page["diagnosis"]
    api.call("PUT", "/groups/everybody/settings", consumeEnable=False)
    states = api.get("/groups/everybody")["state"], first_item(api, "/groups", q="everybody")["state"]
    assert states == ("disabled", "disabled"), states


def quota_that_rejects_sends_is_named(plain, _):
    api = plain.api
    plain.create("limited", queues=1)
    api.call("PUT", "/quotas/topic/limited", sendMessages="1")
    assert api.get("/topics/limited")["rejectedBy"] == []
    scenes.exceed_send_quota(plain.broker, "limited")
    [quota] = api.get("/topics/limited")["rejectedBy"]
    assert "topic limited" in quota and "sendMessages 1/s" in quota, quota
    assert quota in plain.shell("mqadmin topicStatus -t limited 2>&1")
    assert api.get("/topics/blocked")["rejectedBy"] == []
    assert first_item(api, "/quotas", q="limited")["rejected"] > 0


def resuming_writes_from_anywhere_ends_a_drain(plain, _):
    api, path = plain.api, "/replica-groups/a/drain"
    job = api.call("POST", path, 202, wait=True)["job"]

    def waits():
        listed = api.get("/jobs")["items"][0]
        assert (listed["job"], listed["state"], listed["path"]) == (job, "running", path), listed
        assert listed["progress"].startswith("waiting; ") and "revoke" in listed["description"], listed

    eventually(waits)
    assert "already running" in api.call("POST", path, 409)["error"]
    unread = {"kind": "unread", "topic": "blocked", "group": "sharing", "messages": 7, "blocks": True}
    assert unread in api.get(path)["remaining"]
    plain.shell("mqadmin drainBroker -b a --undo")
    ended = api.await_job(job)
    assert ended["state"] == "cancelled" and "writes were resumed" in ended["result"]["error"], ended


def denied_lag_is_unknown_and_a_refresh_is_not_audited_again(_, secured):
    server = Standalone(secured.sandbox, "denials", "-c", f"{secured.sandbox.workdir}/secured.conf")
    eventually(lambda: server.shell("mqadmin updateTopic -c DefaultCluster -t shared"))
    grant = "mqadmin createAcl -c DefaultCluster -s User:viewer -d Allow -a Get -r"
    server.shell("seq 5 | mqadmin produce -t shared && mqadmin consume -t shared -g hidden -s first -c 1 && "
                 f"mqadmin createUser -c DefaultCluster -u viewer -p viewer-secret && {grant} Topic:shared")
    root, viewer = Api(server.url), Api(server.url)
    root.call("POST", "/session", **ROOT_USER)
    viewer.call("POST", "/session", user="viewer", password="viewer-secret")
    topic = viewer.get("/topics/shared")
    assert [(group["lag"], group["outPerSecond"]) for group in topic["groups"]] == [(None, None)], topic
    as_viewer = "ORBITMQ_ACCESS_KEY=viewer ORBITMQ_SECRET_KEY=viewer-secret"
    assert server.shell(f"{as_viewer} mqadmin statsAll -t shared").split()[-5:] == ["unknown"] * 5
    for _refresh in range(3):
        refreshed = viewer.raw("GET", "/api/v1/topics/shared", headers={"X-Refresh": "true"})
        assert json.loads(refreshed.data)["warnings"] == topic["warnings"]
    server.shell(f"{grant} Group:hidden")
    log = pathlib.Path(server.sandbox.workdir, "denials/audit/audit.jsonl")
    eventually(lambda: log.read_text().index('"result":"ok"', log.read_text().rindex("GET_CONSUME_STATS")))
    assert log.read_text().count("GET_CONSUME_STATS") == 2, log.read_text()  # The page, and statsAll.
    assert viewer.get("/topics/shared")["groups"][0]["lag"] == 4
    job = root.call("POST", "/replica-groups/a/drain", 202, wait=True)["job"]
    root.call("DELETE", "/session")
    root.call("POST", "/session", **ROOT_USER)
    assert [one["job"] for one in root.get("/jobs")["items"]] == [job]
    assert viewer.get("/jobs")["items"] == []
    server.process.kill()


CASES = (
    jobs_report_outcomes_and_can_be_stopped,
    cursor_survives_the_removal_of_earlier_rows,
    pending_messages_are_paged_across_replica_groups,
    group_list_agrees_with_the_page_about_a_stuck_call,
    quota_that_rejects_sends_is_named,
    resuming_writes_from_anywhere_ends_a_drain,
    denied_lag_is_unknown_and_a_refresh_is_not_audited_again,
)
