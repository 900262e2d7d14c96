# SPDX-License-Identifier: Apache-2.0
"""The cases of browser_test.py in which something is wrong, or the user lacks rights."""

import time

from api_client import Api
from browser import eventually
from harness import until, wire
from harness.network import BROKER_PORT

TCP = 6
USER = {"user": "billing-service", "password": "hunter2-hunter2"}  # May Sub and Get on orders and billing.


def follow_remedy(browser, text, selector=".links a"):
    def click():
        browser.run("document.querySelectorAll('details').forEach((one) => (one.open = true))")
        browser.find(selector, text).click()

    eventually(click)


def lagging_group_is_named_and_its_remedy_opens_the_action(site):
    browser = site.browser
    browser.open("/groups?sort=lagAgeMs&order=desc")
    for group, state in (("archive", "Offline"), ("billing", "Healthy"), ("shipping", "Failing")):
        eventually(lambda group=group, state=state: browser.find(".badge", state, group))
    assert browser.find("td:last-child", "", "archive").text.endswith((" s", " min"))
    site.expect(r"group archive: lag is \d+ messages and growing", "doctor")
    browser.open("/")
    browser.expect("group archive", absent=["No problems found", "group billing"])
    follow_remedy(browser, "Reset offsets", ".links a[href^='/groups/archive']")
    browser.click("Preview")
    browser.expect("so that group archive skips")


def incomplete_check_is_not_a_clean_result(site):
    """This cluster always has findings, so the page gets responses without them."""
    browser = site.browser
    browser.open("/")
    for status, warnings, verdict in (
        (200, ["the elections are not checked"], "The health is unknown"),
        (200, [], "No problems found"),
        (503, [], "The health is unknown"),
    ):
        browser.run(
            """
            const [status, warnings] = arguments;
            window.realFetch ??= fetch;
            window.fetch = async (path, options) => {
              const response = await realFetch(path, options);
              if (!path.endsWith('/overview')) return response;
              const body = {...(await response.json()), findings: [], warnings, error: ''};
              return Response.json(body, {status});
            };
            document.dispatchEvent(new Event('clusterchange'))""",
            status,
            warnings,
        )
        browser.expect(verdict)


def user_sees_only_permitted_actions_and_plain_errors(site):
    browser = site.browser

    def grant(resource, actions):
        site.mqadmin("createAcl", "-c", "DefaultCluster", "-s", f"User:{USER['user']}", "-d", "Allow",
                     "-r", resource, "-a", actions)

    def expect_buttons(path, *expected):
        browser.open(path)
        shown = browser.run("return [...document.querySelectorAll('main button')]"
                            ".filter((one) => one.checkVisibility()).map((one) => one.textContent)")
        assert shown == list(expected), (path, shown)
        browser.expect(absent=["NO_PERMISSION", "no matched policies", "_NOT_EXIST", "Security"])

    grant("Topic:orders", "Get,Sub,Pub")
    grant("Group:billing-*", "Get,Create")
    site.restart_console(**USER)
    expect_buttons("/topics/orders", "Send a message")
    if site.screenshots:
        site.inspect("topic-restricted")
    expect_buttons("/groups", "Create group")
    expect_buttons("/")
    browser.expect("The overview needs Get on the cluster")
    for path in ("/groups/billing", "/topics", "/topics/missing", "/topics/payments"):
        expect_buttons(path)
    browser.expect("You need Get on Topic:payments")
    api = Api(browser.url)
    api.call("POST", "/session", **USER)
    api.call("POST", "/topics/orders/purge", 403)
    grant("Cluster:DefaultCluster", "Get")

    def lag_is_unchecked():
        overview = api.get("/overview")
        assert any(text.startswith("the lag of") for text in overview["warnings"]), overview
        assert "archive" not in str([overview["findings"], overview["warnings"]]), overview

    eventually(lag_is_unchecked)
    return [403, 404]


def open_page_repeats_no_denied_request(site):
    browser, root = site.browser, Api(site.browser.url)
    root.call("POST", "/session", user="root", password=wire.credentials[1])

    def after_two_refreshes():
        count = "return performance.getEntriesByName(location.origin + '/api/v1/topics/orders').length"
        wanted = browser.run(count) + 2
        until(lambda: browser.run(count) >= wanted, what="the page has refreshed")
        return root.get("/audit", q=USER["user"], limit=500)["items"]

    browser.open("/topics/orders")
    eventually(lambda: browser.find("td", "Unknown", "archive"))
    events = after_two_refreshes()
    assert any(event["result"] == "denied" for event in events) and after_two_refreshes() == events


def charts_have_history_at_login(site):
    browser = site.browser
    before_ms = time.time() * 1000
    site.restart_console()

    def all_charts_begin_earlier(count):
        charts = browser.run("return Object.values(Chart.instances).map(({data}) => data.datasets[0].data)")
        assert len(charts) == count, charts
        for points in charts:
            assert any(point["y"] and point["x"] < before_ms for point in points), points

    for path, count in (("/", 3), ("/topics/orders", 1), ("/groups/archive", 1)):
        browser.open(path)
        all_charts_begin_earlier(count)


def dead_replica_stays_visible_in_a_new_console(site):
    browser, dead = site.browser, site.group.master.broker
    site.expect(dead, "clusterList", present=False)
    site.restart_console()
    browser.open("/")
    browser.find(".node.bad", dead)
    browser.open("/brokers")
    browser.find(".badge", "Down", dead)
    browser.click(dead)
    browser.expect("Down", "Replicas of broker-a", absent=["Hand over"])
    site.inspect("dead-broker")


def blocked_replication_port_turns_the_topology_red(site):
    browser = site.browser
    browser.open("/")
    eventually(lambda: browser.find(".replica-group .node.good", ""))
    for machine in site.group.machines:
        machine.broker_host.ip([f"rule add ipproto {TCP} dport {BROKER_PORT + 1} blackhole"])

    def none_is_green():
        assert not browser.run("return document.querySelector('.replica-group .node.good')"), browser.text()

    eventually(none_is_green)
    if site.screenshots:
        site.inspect("overview-blocked")
    return [502, 503]


def controllers_list_the_replicas_when_all_are_dead(site):
    for machine in site.group.others(site.group.master):
        machine.broker_process.kill()
    site.expect("3 controllers, 0 brokers", "doctor")
    site.browser.open("/brokers")
    for machine in site.group.machines:
        eventually(lambda machine=machine: site.browser.find(".badge", "Down", machine.broker))
    return [502, 503]


def lists_do_not_claim_to_be_empty_without_a_broker(site):
    """A broker that stops cleanly unregisters, so the NameServers do not list it as lost."""
    browser, sandbox, url = site.browser, site.group.sandbox, site.browser.url
    _, namesrv = sandbox.namesrv(settings=[f"kvConfigPath={sandbox.workdir}/lone.json"])
    broker = sandbox.broker_process(namesrv, data="lone", settings=["grpcServerPort=0"])
    broker.await_broker()
    console = sandbox.start(site.bin / "mqadmin", "console", "-n", namesrv, "--listen=127.0.0.1:0")
    browser.url = console.wait_for(r"console is at (\S+)").group(1)
    browser.open("/topics")
    browser.expect("No topics yet")
    assert broker.stop() == 0
    for path in ("/topics", "/groups", "/dead-letters", "/timers", "/transactions", "/quotas"):
        browser.open(path)
        browser.expect("No broker is running", "Nothing to show")
    browser.url = url
    browser.open("/search")
    return [502, 503]
