#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the console's HTTP server and API against standalone brokers. Needs a network of its own.

usage: api_test.py BIN_DIR [CASE]...
"""

import base64
import contextlib
import json
import os
import pathlib
import signal
import socket
import ssl
import sys
import zlib

sys.path.insert(1, f"{sys.path[0]}/..")

import diagnosis_api_cases
import lite_api_cases
import search_api_cases
from api_client import OPERATIONS, Api, documented_parameters, path_of, succeeded
from harness import Sandbox, eventually, run_in_order, until, wire
from standalone import BIN, JSON, ROOT_USER, Standalone, first_item, message_path, url_of


def routes_match_the_specification(plain, _):
    served = {
        (route["method"], route["path"]): set(route["parameters"]) for route in plain.api.get("/")["routes"]
    }
    own = ("/", "/session")
    documented = {key: documented_parameters(one) for key, one in OPERATIONS.items() if key[1] not in own}
    assert served == documented, [
        key for key in {*served, *documented} if served.get(key) != documented.get(key)
    ]


def other_sites_are_rejected(plain, _):
    api = plain.api
    for host, status in (
        ("evil.example", 421),
        ("127.0.0.1.evil.example:80", 421),
        ("", 421),
        ("localhost:1", 200),
        ("[::1]:8080", 200),
    ):
        for target in ("/", "/api/v1/topics"):
            assert api.raw("GET", target, headers={"Host": host}).status == status, (host, target)
    for headers, status in (
        ({**JSON, "Origin": "http://evil.example"}, 403),
        ({**JSON, "Origin": "null"}, 403),
        ({**JSON, "Sec-Fetch-Site": "same-site"}, 403),
        ({"Content-Type": "text/plain"}, 400),
        ({"Content-Type": "text/plain; application/json"}, 400),
        ({}, 400),
    ):
        assert api.raw("PUT", "/api/v1/topics/forged", "{}", headers).status == status, headers
    assert api.raw("GET", "/api/v1/topics", headers={"Sec-Fetch-Site": "cross-site"}).status == 403
    assert api.raw("OPTIONS", "/api/v1/topics").getheader("Access-Control-Allow-Origin") is None
    api.get("/topics/forged", 404)
    for target in ("/", "/topics/x", "/assets/app.js", "/assets/none", "/api/v1/none"):
        assert "default-src 'none'" in api.raw("GET", target).getheader("Content-Security-Policy"), target
    assert api.raw("GET", "/assets/../../etc/passwd").status == 404


def only_registered_brokers_are_contacted(plain, _):
    plain.create("ids")
    with socket.create_server(("127.0.0.1", 0)) as trap:
        port = trap.getsockname()[1]
        plain.api.get(f"/brokers/127.0.0.1:{port}/settings", 404)
        assert plain.api.get("/topics/ids/search", q=f"7F000001{port:08X}{0:016X}")["items"] == []
        trap.setblocking(False)
        try:
            trap.accept()
        except BlockingIOError:
            return
    raise AssertionError("the console connected to an address from a request")


def bad_input_is_explained(plain, _):
    api = plain.api
    for path, parameters, text in (
        ("/topics", {"limit": 0}, "from 1 to 500"),
        ("/topics", {"srot": "name"}, "unknown parameter 'srot'"),
        ("/topics", {"sort": "size"}, "one of name"),
        ("/topics/ids/messages", {"sql": "a >"}, "invalid filter"),
        ("/topics/ids/messages", {"cursor": "x"}, "cursor"),
        ("/topics/ids/messages", {"start": "time"}, "time"),
        ("/topics/ids/messages/a/x/1", {}, "integers"),
    ):
        assert text in api.get(path, 400, **parameters)["error"], (path, parameters)
    for selection in ({"ids": []}, {"tag": " "}, {"id": ["1"]}, {"ids": None}, {"dryRun": "maybe"}):
        api.call("POST", "/groups/g/dead-letters/resend", 400, **selection)
    api.call("PUT", path_of("topics", "<b>"), 400)
    api.call("POST", "/topics/ids/messages", 400, body="x", properties={"UNIQ_KEY": "1"})
    api.call("POST", "/topics/mistyped/messages", 404, body="x")
    api.call("POST", path_of("topics", "%DLQ%g", "messages"), 400, body="x")
    api.call("PUT", "/topics/ids", 409, onlyCreate=True)
    for status in (200, 409):
        api.call("PUT", "/groups/once/settings", status, onlyCreate=True)
    # Ignoring a misplaced dryRun would apply the change.
    assert api.raw("POST", "/api/v1/topics/ids/purge?dryRun=true", "{}", JSON).status == 400
    assert api.raw("DELETE", "/api/v1/topics/ids", '{"dryRun":true}', JSON).status == 400
    for body in ("{", "[]", "[" * 100000, b'{"\xff":1}'):
        assert api.raw("PUT", "/api/v1/topics/ids", body, JSON).status == 400
    assert api.raw("POST", "/api/v1/groups", "{}", JSON).getheader("Allow") == "GET"


def hostile_connections_do_not_block_others(plain, _):
    host, port = plain.api.address.split(":")
    descriptors = pathlib.Path(f"/proc/{plain.process.pid}/fd")
    before = len(list(descriptors.iterdir()))
    requests = (
        b"GET / HTTP/1.1\r\nHost",
        b"",
        b"POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\n",
        b"GET /assets/vendor/chart.js HTTP/1.1\r\nHost: localhost\r\n\r\n" * 20,
    )
    idle = []
    for number in range(400):
        idle.append(socket.create_connection((host, int(port))))
        idle[-1].sendall(requests[number % len(requests)])
    plain.api.get("/topics")
    assert len(list(descriptors.iterdir())) < before + 170
    for connection in idle:
        connection.close()
    for request in (b"GET /api/v1/overview HTTP/1.1\r\nHost: localhost\r\n\r\n", os.urandom(5000)) * 10:
        with socket.create_connection((host, int(port))) as connection:
            connection.sendall(request)
    with socket.create_connection((host, int(port)), timeout=40) as connection:
        connection.sendall(
            b"PUT /api/v1/topics/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999999\r\n\r\n"
        )
        assert b" 413 " in connection.recv(100)
    with socket.create_connection((host, int(port)), timeout=40) as connection:
        with contextlib.suppress(ConnectionError):
            connection.sendall(b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n" + b"0" * 1_400_000)
            while connection.recv(1000):
                pass
    plain.api.get("/topics")


def lists_are_filtered_sorted_and_paged(plain, _):
    for name, queues in (("list-a", 2), ("list-b", 10), ("list-c", 9)):
        plain.create(name, queues=queues)

    def names(**parameters):
        page = plain.api.get("/topics", q="LIST-", **parameters)
        return "".join(item["name"][-1] for item in page["items"]), page["total"]

    def all_listed():
        assert names() == ("abc", 3) and names(sort="queues") == ("acb", 3)

    eventually(all_listed)
    assert (
        names(order="desc", limit=2) == ("cb", 3)
        and names(offset=2) == ("c", 3)
        and names(offset=9) == ("", 3)
    )
    assert names(sort="queues", order="desc", offset=1, limit=1) == ("c", 3)
    assert names(kind="system") == ("", 0)


def browsing_returns_each_message_once_and_consumes_nothing(plain, _):
    api = plain.api
    plain.create("pages", queues=5)
    plain.shell("seq 130 | mqadmin produce -t pages -c early -p n=1")
    plain.shell("seq 131 140 | mqadmin produce -t pages -c late -p n=2")
    plain.await_messages("pages", 140)

    def browse(**parameters):
        messages, page = [], {"more": True}
        while page["more"]:
            page = api.get(
                "/topics/pages/messages",
                limit=17,
                **parameters,
                **({"cursor": page["cursor"]} if "cursor" in page else {}),
            )
            messages += page["items"]
        return messages

    for start in ("oldest", "newest"):
        messages = browse(start=start)
        assert sorted(int(one["bodyStart"]) for one in messages) == list(range(1, 141)), start
        times = [one["storeTimestamp"] for one in messages]
        assert times == sorted(times, reverse=start == "newest"), start
    late = browse(tag="late")
    assert len(late) == 10 and late == browse(sql="n > 1")
    assert len(browse(start="time", time=late[-1]["storeTimestamp"])) == 10
    assert [one["queueOffset"] for one in browse(start="offset", offset=3, queueId=2)][:2] == [3, 4]
    tail = api.get("/topics/pages/messages", start="tail")
    assert tail["items"] == []
    sent = api.call("POST", "/topics/pages/messages", body="new", keys="k1 k2")
    new = first_item(api, "/topics/pages/messages", start="tail", cursor=tail["cursor"])
    for text in (sent["id"], "k2", api.get(message_path(new))["offsetMsgId"]):
        assert first_item(api, "/topics/pages/search", q=text) == new, text
    assert api.get("/topics/pages")["groups"] == []
    api.call("POST", "/topics/pages/purge")
    plain.await_messages("pages", 0)


def commands_survive_a_shell_and_send_the_same_message(plain, _):
    bodies = (
        b"it's $(touch injected) `id` \\ \n\x1b[2J \xe2\x82\xac",
        b"\0\xff binary",
        b"-n",
        b" padded ",
        b'"quoted"',
    )
    for number, body in enumerate(bodies):
        topic = f"shell{number}"
        plain.create(topic, queues=1)
        draft = {
            "body": base64.b64encode(body).decode(),
            "base64": True,
            "tag": "a'b",
            "keys": "k",
            "properties": {"x": 'a,b="c"'},
        }
        plain.shell(plain.api.call("POST", f"/topics/{topic}/messages", dryRun=True, **draft)["command"])
        plain.api.call("POST", f"/topics/{topic}/messages", **draft)
        plain.api.call("POST", message_path(plain.await_messages(topic, 2)[0]) + "/resend")
        for message in (plain.api.get(message_path(one)) for one in plain.await_messages(topic, 3)):
            properties = message["properties"]
            shown = [message["bodyBase64"], properties["TAGS"], properties["KEYS"], message["userProperties"]]
            assert shown == [draft[key] for key in ("body", "tag", "keys", "properties")], message
    assert not pathlib.Path(plain.sandbox.workdir, "injected").exists()


def every_query_and_preview_works_under_traffic(plain, _):
    api = plain.api
    demo = plain.sandbox.start(BIN / "orbitmq_demo", plain.namesrv)
    demo.wait_for("Sending")
    dead = first_item(api, "/groups/shipping/dead-letters")
    held = first_item(api, "/groups/warehouse/in-flight", olderThanSeconds=2)
    timer, transaction = first_item(api, "/topics/reminders/timers"), first_item(
        api, "/transactions", sort="ageMs", order="desc"
    )
    demo.kill()
    message = first_item(api, "/topics/orders/search", q=dead["msgId"])
    states = {one["group"]: one["state"] for one in api.get(message_path(message) + "/deliveries")["items"]}
    assert states["shipping"] == "deadLetter" and states["billing"] == "committed", states
    assert {"group": "warehouse", "state": "inFlight"} in api.get(message_path(held) + "/deliveries")["items"]
    assert first_item(api, "/groups/shipping/dead-letters/export") == json.loads(
        plain.shell("mqadmin deadLetters -g shipping --json -c 1")
    )
    first_item(api, "/trace", id=dead["msgId"])
    for path in (
        "/overview",
        "/clusters",
        "/history",
        "/topics/orders/producers",
        "/topics/orders/history",
        "/groups",
        "/groups/analytics",
        "/groups/analytics/history",
        "/groups/billing/settings",
        "/timers",
        "/brokers",
        f"/brokers/{plain.broker}/settings",
        f"/brokers/{plain.broker}/archive",
        f"/brokers/{plain.broker}/connections",
    ):
        assert api.get(path)["warnings"] == [], path
    audit_log = pathlib.Path(plain.sandbox.workdir, "audit.jsonl")
    audited = audit_log.read_text()
    for method, path, parameters in (
        ("PUT", "/topics/orders", {"queues": 6, "attributes": "+dedup.window=0,+reserve.time=3"}),
        ("POST", "/topics/orders/purge", {}),
        ("DELETE", "/topics/orders", {}),
        ("PUT", "/quotas/topic/orders", {"sendBytes": "1MiB"}),
        ("PUT", "/groups/billing/settings", {"retryMaxTimes": 2}),
        ("DELETE", "/groups/billing", {"removeOffset": "true"}),
        ("POST", "/groups/billing/reset", {"topic": "orders", "to": "oldest"}),
        ("POST", "/groups/billing/reset", {"topic": "orders", "to": "newest"}),
        ("POST", "/groups/warehouse/in-flight/release", {"offset": held["offset"], "olderThanSeconds": 1}),
        ("POST", "/groups/shipping/dead-letters/resend", {"ids": [dead["offsetMsgId"]], "again": True}),
        ("POST", "/groups/shipping/dead-letters/discard", {"ids": [dead["offsetMsgId"]]}),
        ("POST", "/topics/reminders/timers/recall", {"handle": timer["recallHandle"]}),
        (
            "POST",
            "/transactions/end",
            {"broker": plain.broker, "id": transaction["msgId"], "outcome": "commit"},
        ),
        ("PUT", f"/brokers/{plain.broker}/settings/fileReservedTime", {"value": "5"}),
        ("POST", "/replica-groups/a/drain", {"wait": True}),
        ("DELETE", "/replica-groups/a/drain", {}),
    ):
        plain.shell(api.call(method, path, dryRun=True, **parameters)["command"] + " --dry-run")
    assert "UPDATE_AND_CREATE_TOPIC" in audited and audit_log.read_text() == audited, "a preview had effects"
    assert api.get("/quotas/topic/orders")["items"] == []
    first_item(api, "/groups/warehouse/in-flight", offset=held["offset"], queueId=held["queueId"])
    assert first_item(api, "/groups/shipping/dead-letters")["resentTimestamp"] is None
    assert api.get(f"/brokers/{plain.broker}/settings", q="fileReservedTime", changed="true")["items"] == []
    assert (
        transaction["msgId"] in str(api.get("/transactions"))
        and timer in api.get("/topics/reminders/timers")["items"]
    )


def timer_leads_only_to_its_own_message(plain, _):
    timer = first_item(plain.api, "/topics/reminders/timers")
    path = f"/topics/reminders/pending/a/{timer['commitLogOffset']}"
    assert plain.api.get(path, id=timer["msgId"])["properties"]["KEYS"] == timer["keys"]
    plain.api.get(path, 404, id="another")


def hand_over_works_without_controllers(plain, _):
    slave, port = plain.sandbox.broker(
        plain.namesrv, data="slave", settings=["brokerName=a", "brokerId=1", "brokerRole=SLAVE"]
    )
    address = f"127.0.0.1:{port}"
    plan = eventually(
        lambda: plain.api.call("POST", "/replica-groups/a/hand-over", broker=address, dryRun=True)
    )
    plain.shell(plan["command"] + " --dry-run")
    for target in (address, plain.broker):
        eventually(lambda target=target: plain.api.call("POST", "/replica-groups/a/hand-over", broker=target))

        def is_master(target=target):
            replicas = plain.api.get("/overview")["replicaGroups"][0]["replicas"]
            assert [one["address"] for one in replicas if one["master"]] == [target], replicas
            assert [one["state"] for one in replicas] == ["healthy"] * 2, replicas

        eventually(is_master)
    slave.signal(signal.SIGSTOP)
    console = Api(url_of(plain.console("--listen=127.0.0.1:0", "--rpc-timeout=1000")))
    assert [one["state"] for one in console.get("/brokers", sort="role")["items"]] == ["failing", "down"]
    slave.kill()
    eventually(lambda: plain.shell(f"! mqadmin clusterList | grep {address}"))
    assert first_item(plain.api, "/brokers", q="not registered")["state"] == "down"
    plain.shell(f"mqadmin updateBrokerConfig -b {plain.broker} -k totalReplicas -v 1")


def huge_compressed_body_stays_compressed(plain, _):
    plain.create("bomb", queues=1)
    body = zlib.compress(bytes(70 << 20), 1)
    header = {"a": "P", "b": "bomb", "c": "TBW102", "d": 1, "e": 0, "f": 1, "g": 0, "h": 0, "i": "", "j": 0}
    with wire.Connection(plain.broker) as connection:
        offset = int(connection.call(310, header, body).ext["msgId"][16:], 16)
        assert connection.call(36, {"group": "bombed", "offset": offset, "delayLevel": -1}).code == 0
    exported = first_item(plain.api, "/groups/bombed/dead-letters/export")
    assert base64.b64decode(exported["compressedBodyBase64"]) == body
    message = plain.await_messages("bomb", 1)[0]
    assert message["compressed"]
    plain.api.call("POST", message_path(message) + "/resend", 409)


def missing_broker_is_reported(plain, _):
    other, _ = plain.sandbox.broker(
        plain.namesrv, data="b", settings=["brokerName=b", "brokerClusterName=two"]
    )
    plain.create("second", cluster="two")
    assert plain.api.get("/clusters", topic="second") == {"items": ["two"], "total": 2, "warnings": []}
    assert plain.api.get("/clusters", group="billing")["items"] == ["DefaultCluster"]
    other.kill()

    def all_warn():
        reset = plain.api.call("POST", "/groups/billing/reset", topic="orders", to="oldest", dryRun=True)
        for response in (reset, plain.api.get("/topics/orders"), plain.api.get("/topics/orders/messages")):
            assert any("broker b is down" in warning for warning in response["warnings"]), response
        assert plain.api.get("/history")["samples"][-1]["lag"] is None

    eventually(all_warn)
    job = plain.api.call("POST", "/groups/shipping/dead-letters/resend", 202)["job"]
    assert plain.api.await_job(job)["state"] == "failed"


def read_only_rejects_every_change(plain, _):
    api = Api(url_of(plain.console("--listen=localhost:0", "--read-only")))
    assert api.get("/session")["readOnly"]
    for method, path in OPERATIONS:
        if method != "GET" and not path.startswith(("/session", "/jobs")):
            assert "read-only" in api.call(method, path.replace("{", "").replace("}", ""), 403)["error"], path
    api.get("/topics/orders/messages")


def open_cluster_is_not_exposed_by_accident(plain, _):
    rejected = plain.console("--listen=0.0.0.0:0")
    assert rejected.wait() == 2 and "--allow-anonymous" in "".join(rejected.drain())
    rejected = plain.sandbox.start(
        BIN / "mqbroker", "--standalone", "--console=0.0.0.0:0", f"--data-dir={plain.sandbox.workdir}/x"
    )
    assert rejected.wait() == 2 and "allowAnonymous=true" in "".join(rejected.drain())
    # The console cannot check a cluster that is down, and must stay closed when it comes up.
    plain.process.signal(signal.SIGSTOP)
    try:
        port = url_of(plain.console("--listen=0.0.0.0:0", "--rpc-timeout=1000")).rsplit(":", 1)[1]
    finally:
        plain.process.signal(signal.SIGCONT)
    api = Api(f"http://127.0.0.1:{port}")
    api.get("/topics", 401)
    eventually(lambda: api.call("POST", "/session", 409, user="any", password="any"))
    allowed = plain.console("--listen=0.0.0.0:0", "--allow-anonymous", "--allowed-hosts=mq.example")
    api = Api("http://127.0.0.1:" + url_of(allowed).rsplit(":", 1)[1])
    assert api.raw("GET", "/api/v1/topics", headers={"Host": "MQ.example:80"}).status == 200
    assert allowed.stop() == 0


def busy_port_is_only_a_warning_for_the_broker(plain, _):
    def start(name):
        return plain.sandbox.start(
            BIN / "mqbroker",
            "--standalone",
            "--namesrv-port=0",
            "--set=listenPort=0",
            f"--data-dir={plain.sandbox.workdir}/{name}",
        )

    first = start("first")
    first.wait_for("web console is at http://127.0.0.1:8080$")
    first.wait_for("gRPC clients can connect to 127.0.0.1:8081$")
    first.await_broker()
    second = start("second")
    second.await_broker()
    assert plain.console().wait() == 1
    assert first.stop() == 0 and second.stop() == 0
    assert any("web console is not available" in line for line in second.drain())


def users_have_only_their_own_rights(_, secured):
    root, alice = secured.api, Api(secured.url)
    assert root.get("/session")["loginRequired"]
    for method, path in OPERATIONS:
        if path not in ("/", "/session"):
            root.call(method, path.replace("{", "").replace("}", ""), 401)
    root.call("POST", "/session", 403, user="root", password="wrong")
    root.call("POST", "/session", **ROOT_USER)
    for topic in ("own", "other"):
        secured.create(topic)
    created = root.call("POST", "/users", dryRun=True, user="alice", password="alice-secret")
    assert "alice-secret" not in str(created)
    secured.shell(created["command"], "alice-secret\n")
    secured.shell(
        root.call("PUT", "/users/alice/acl", resource="Topic:own", actions=["Pub", "Get"], decision="Allow")[
            "command"
        ]
    )
    assert alice.call("POST", "/session", user="alice", password="alice-secret")["user"] == "alice"
    alice.call("POST", "/topics/own/messages", body="x")
    for topic, actions in (("own", ["recall", "send"]), ("other", [])):
        assert alice.get("/permissions", topic=topic)["actions"] == actions
    until(lambda: alice.get("/topics/own")["storedBytes"], what="the topic has a size")
    # Root has just loaded these, so a shared cache would reveal them.
    for path in (
        "/topics",
        "/groups",
        "/users",
        "/acls",
        "/topics/other",
        "/topics/other/messages",
        "/topics/other/history",
        "/groups/g/history",
        f"/brokers/{secured.broker}/audit",
    ):
        root.get(path)
        alice.get(path, 403)
    alice.get(f"/jobs/{root.call('POST', '/groups/g/dead-letters/resend', 202)['job']}", 404)
    alice.call("POST", "/topics/other/messages", 403, body="x")
    eventually(lambda: alice.get("/history", 403))
    assert first_item(root, f"/brokers/{secured.broker}/audit", q='"pub"')["user"] == "alice"
    newest = root.get(f"/brokers/{secured.broker}/audit", q="root", limit=2)
    assert (
        root.get(f"/brokers/{secured.broker}/audit", q="root", limit=3)["items"][2:]
        == root.get(f"/brokers/{secured.broker}/audit", q="root", limit=1, cursor=newest["cursor"])["items"]
    )
    # The NameServer does not know this super user, and denies the list of topics.
    root.call("POST", "/users", user="bob", password="bob-secret", type="Super")
    bob = Api(secured.url)
    bob.call("POST", "/session", user="bob", password="bob-secret")
    assert [topic["name"] for topic in bob.get("/topics")["items"]] == ["other", "own"]
    secured.shell(root.call("DELETE", "/users/alice/acl", resource="Topic:own", dryRun=True)["command"])
    secured.shell(root.call("PUT", "/users/alice", status="disable")["command"])
    eventually(lambda: alice.get("/clusters", 401))
    secured.shell(root.call("DELETE", "/users/alice", dryRun=True)["command"])


def open_broker_does_not_verify_logins(_, secured):
    """Both brokers register with an open NameServer, as while access control is being rolled out."""
    sandbox = secured.sandbox
    open_cluster = Standalone(sandbox, "open")
    closed, _ = sandbox.broker(
        open_cluster.namesrv,
        data="closed",
        settings=["brokerName=z"],
        arguments=["-c", f"{sandbox.workdir}/secured.conf"],
    )
    eventually(lambda: open_cluster.shell("mqadmin clusterList | grep -w z"))
    api = Api(url_of(open_cluster.console("--listen=127.0.0.1:0", "--rpc-timeout=1000")))
    api.get("/topics", 401)
    api.call("POST", "/session", 403, user="root", password="wrong")
    api.call("POST", "/session", **ROOT_USER)
    closed.kill()
    Api(f"http://{api.address}").call("POST", "/session", 409, user="root", password="wrong")
    open_cluster.process.kill()


def sessions_end_and_guessing_is_limited(_, secured):
    api = Api(secured.url)
    api.call("POST", "/session", **ROOT_USER)
    cookie = api.cookie
    api.call("DELETE", "/session")
    api.cookie = cookie
    api.get("/topics", 401)
    guess = json.dumps({"user": "victim", "password": "guess"})
    statuses = [api.raw("POST", "/api/v1/session", guess, JSON).status for _ in range(20)]
    assert statuses[:10] == [403] * 10 and 429 in statuses, statuses


def https_console_detects_access_control_and_lends_no_credentials(_, secured):
    folder = pathlib.Path(secured.sandbox.workdir)
    secured.shell(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem "
        "-subj /CN=console -addext subjectAltName=IP:127.0.0.1"
    )
    (folder / "root").write_text(f"access_key=root\nsecret_key={ROOT_USER['password']}\n")
    (folder / "root").chmod(0o600)
    url = url_of(
        secured.console(
            "--listen=127.0.0.1:0",
            f"--https-cert={folder}/cert.pem",
            f"--https-key={folder}/key.pem",
            f"--credentials={folder}/root",
        )
    )
    api = Api(url, ssl.create_default_context(cafile=folder / "cert.pem"))
    api.get("/topics", 401)
    cookie = api.raw("POST", "/api/v1/session", json.dumps(ROOT_USER), JSON).getheader("Set-Cookie")
    assert url.startswith("https:") and all(
        flag in cookie for flag in ("Secure", "HttpOnly", "SameSite=Strict")
    )
    api.cookie = cookie.split(";")[0]
    api.get("/topics")
    assert len(api.raw("GET", "/assets/vendor/chart.js").data) > 100_000


def every_operation_was_checked_and_servers_stop(plain, secured):
    assert succeeded == set(OPERATIONS), set(OPERATIONS) - succeeded
    plain.api.call("POST", "/replica-groups/a/drain", 202, wait=True)
    assert plain.process.stop() == 0 and secured.process.stop() == 0


CASES = (
    routes_match_the_specification,
    other_sites_are_rejected,
    only_registered_brokers_are_contacted,
    bad_input_is_explained,
    hostile_connections_do_not_block_others,
    lists_are_filtered_sorted_and_paged,
    browsing_returns_each_message_once_and_consumes_nothing,
    commands_survive_a_shell_and_send_the_same_message,
    every_query_and_preview_works_under_traffic,
    *lite_api_cases.CASES,
    *search_api_cases.CASES,
    timer_leads_only_to_its_own_message,
    *diagnosis_api_cases.CASES,
    hand_over_works_without_controllers,
    huge_compressed_body_stays_compressed,
    missing_broker_is_reported,
    read_only_rejects_every_change,
    open_cluster_is_not_exposed_by_accident,
    busy_port_is_only_a_warning_for_the_broker,
    users_have_only_their_own_rights,
    open_broker_does_not_verify_logins,
    sessions_end_and_guessing_is_limited,
    https_console_detects_access_control_and_lends_no_credentials,
    every_operation_was_checked_and_servers_stop,
)


def start_brokers(sandbox):
    key, conf = pathlib.Path(sandbox.workdir, "cluster.key"), pathlib.Path(sandbox.workdir, "secured.conf")
    key.write_text(os.urandom(32).hex())
    conf.write_text(
        f"authenticationEnabled=true\nauthorizationEnabled=true\nclusterKeyFile={key}\n"
        "initAuthenticationUser=" + json.dumps({"username": "root", "password": ROOT_USER["password"]})
    )
    plain = Standalone(sandbox, "plain", f"--set=auditLogFile={sandbox.workdir}/audit.jsonl")
    return plain, Standalone(sandbox, "secured", "-c", conf)


if __name__ == "__main__":
    sys.exit(run_in_order(start_brokers, lambda workdir: Sandbox(workdir, (None, BIN / "mqbroker", None)),
                          sys.argv[2:], CASES))
