# SPDX-License-Identifier: Apache-2.0
"""The cases of api_test.py about searches, and about lists that cover the whole cluster."""

from api_client import Api
from harness import eventually
from lite_api_cases import all_pages
from standalone import ROOT_USER, Standalone, first_item, message_path


def bodies_are_searched_and_an_offset_id_needs_no_topic(plain, _):
    api, path = plain.api, "/topics/haystack/messages"
    plain.create("haystack", queues=3)
    plain.shell("(seq 100; printf '%0999d Needle\\n' 0; seq 100) | mqadmin produce -t haystack")
    plain.await_messages("haystack", 201)
    page = api.get(path, body="nEEDLE", limit=1)
    assert page["scanned"] + page["remaining"] == 201, page
    [found] = page["items"]
    assert sum(all_pages(api, path, body="needle", start="oldest"), []) == [found]
    offset_id = api.get(message_path(found))["offsetMsgId"]
    assert api.get("/search", q=offset_id)["items"] == [found]
    inside_record = f"{offset_id[:-16]}{int(offset_id[-16:], 16) + 800:016X}"  # Beyond the ids of its batch.
    assert api.get("/search", q=inside_record)["items"] == []
    assert "name the topic" in api.get("/search", 400, q="order-1")["error"]


def lists_show_size_lag_and_release(plain, _):
    assert first_item(plain.api, "/topics", q="haystack")["lag"] is None
    for group, count in (("ahead", 150), ("behind", 1)):
        plain.shell(f"mqadmin consume -t haystack -g {group} -s first -c {count}")

    def check():
        row = first_item(plain.api, "/topics", q="haystack", sort="lag")
        assert row["lag"] == 200 and row["storedBytes"] > 201 * 50, row

    eventually(check)
    assert first_item(plain.api, "/brokers")["release"] in plain.shell("mqbroker --version")


def audit_logs_of_all_brokers_are_merged(_, secured):
    conf = ("-c", f"{secured.sandbox.workdir}/secured.conf")
    first = Standalone(secured.sandbox, "audit-a", *conf)
    second = Standalone(secured.sandbox, "audit-b", *conf,
                        f"--set=brokerName=b,namesrvAddr={first.namesrv}")
    eventually(lambda: first.shell(f"mqadmin clusterList | grep {second.broker}"))
    changes = [(f"audited-{number}", (first, second, second)[number % 3].broker) for number in range(7)]
    for topic, broker in changes:
        first.shell(f"mqadmin updateTopic -b {broker} -t {topic}")
    root = Api(first.url)
    root.call("POST", "/session", **ROOT_USER)

    def check():
        events = sum(all_pages(root, "/audit", q="audited-", limit=2), [])
        assert [(event["resource"], event["broker"]) for event in reversed(events)] == [
            (f"Topic:{topic}", broker) for topic, broker in changes], events

    eventually(check)
    root.get("/audit", 400, cursor="x")
    second.process.kill()
    first.process.kill()


CASES = (bodies_are_searched_and_an_offset_id_needs_no_topic, lists_show_size_lag_and_release,
         audit_logs_of_all_brokers_are_merged)
