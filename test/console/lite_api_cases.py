# SPDX-License-Identifier: Apache-2.0
"""The cases of api_test.py about lite topics."""

from harness import eventually, lite
from standalone import Standalone, message_path

PARENT = {"attributes": "+message.type=LITE"}


def all_pages(api, path, **parameters):
    """Returns the items of each page."""
    pages = [api.get(path, **parameters)]
    while pages[-1].get("more", pages[-1]["cursor"]):
        pages.append(api.get(path, **parameters, cursor=pages[-1]["cursor"]))
    return [page["items"] for page in pages]


def lite_topics_are_listed_across_replica_groups(plain, _):
    first = Standalone(plain.sandbox, "lite-a")
    second = Standalone(plain.sandbox, "lite-b", f"--set=brokerName=b,namesrvAddr={first.namesrv}")
    api, path = first.api, "/topics/chat/lite-topics"
    first.shell("mqadmin raiseFormatLevel --level 2 --yes")
    first.shell("mqadmin updateTopic -c DefaultCluster -t chat -a +message.type=LITE")
    eventually(lambda: first.shell("mqadmin topicStatus -t chat | grep -w b"))
    lite.call(first.broker, *(lite.send("chat", name) for name in ("a", "s", "s", "s1", "s2", "s5")))
    lite.call(second.broker, *(lite.send("chat", name) for name in ("s", "s3", "s4", "t")))

    def listed():
        pages = all_pages(api, path, prefix="s", limit=2)
        names = [[item["liteTopic"] for item in page] for page in pages]
        assert names == [["s", "s1"], ["s2", "s3"], ["s4", "s5"]], names
        moved = pages[0][0]  # A later page may be the first to see the second broker's messages.
        assert (moved["brokerNames"], moved["messages"]) == (["a", "b"], 3) and moved["lastWriteMs"], moved

    eventually(listed)
    messages = api.get("/topics/chat/messages", liteTopic="s", start="oldest")["items"]
    assert [(one["brokerName"], one["liteOffset"]) for one in messages] == [("a", 0), ("a", 1), ("b", 0)]
    second.process.kill()
    partial = api.get(path)
    assert len(partial["items"]) == 5 and partial["warnings"], partial
    first.process.kill()


def lite_topic_is_written_and_read_by_its_own_offsets(plain, _):
    api, path = plain.api, "/topics/jobs/messages"
    plain.create("jobs", queues=1, **PARENT)
    for number in range(5):
        for name in ("other", "job-1"):
            api.call("POST", path, body=f"{name} {number}", liteTopic=name)
    plain.shell(api.call("POST", path, body="job-1 5", liteTopic="job-1", dryRun=True)["command"])
    plain.await_messages("jobs", 11)
    expected = [(f"job-1 {number}", number) for number in range(6)]
    for start, wanted in (
        ({"start": "oldest"}, expected),
        ({"start": "newest"}, expected[::-1]),
        ({"start": "offset", "offset": 3}, expected[3:]),
        ({"start": "time", "time": 0}, expected),
    ):
        items = sum(all_pages(api, path, liteTopic="job-1", limit=2, **start), [])
        assert [(one["bodyStart"], one["liteOffset"]) for one in items] == wanted, (start, items)
    assert api.get(message_path(items[2]))["msgId"] == items[2]["msgId"]
    assert api.get(path, liteTopic="unused")["items"] == []
    api.call("DELETE", "/topics/jobs")


def bad_input_about_lite_topics_is_explained(plain, _):
    api = plain.api
    plain.create("parent", **PARENT)
    plain.create("ordinary")
    for method, path, parameters, hint in (
        ("GET", "ordinary/lite-topics", {}, "message.type=LITE"),
        ("GET", "ordinary/messages", {"liteTopic": "a"}, "message.type=LITE"),
        ("POST", "ordinary/messages", {"liteTopic": "a", "body": "x"}, "message.type=LITE"),
        ("GET", "parent/lite-topics", {"prefix": "a*"}, "letters, digits"),
        ("GET", "parent/lite-topics", {"limit": 101}, "100"),
        ("GET", "parent/messages", {"liteTopic": "a$b"}, "letters, digits"),
        ("GET", "parent/messages", {"liteTopic": "a", "queueId": 1}, "omit queueId"),
        ("POST", "parent/messages", {"liteTopic": "a b", "body": "x", "dryRun": True}, "letters, digits"),
        ("POST", "parent/messages", {"liteTopic": "a", "body": "x", "delayMs": 1000}, "omit delayMs"),
    ):
        error = api.call(method, f"/topics/{path}", 400, **parameters)["error"]
        assert hint in error, (path, parameters, error)
    api.get("/topics/none/lite-topics", 404)


CASES = (
    lite_topics_are_listed_across_replica_groups,
    lite_topic_is_written_and_read_by_its_own_offsets,
    bad_input_about_lite_topics_is_explained,
)
