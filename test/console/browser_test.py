#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Uses the console in Chromium, against a secured replica group of three under load. Requires root.

It opens every page, makes every change, and verifies each change with mqadmin. The cases build on each other.
With --screenshots, it also saves every page in both themes and at the size of a phone.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import time

from selenium.webdriver import ActionChains, Keys

sys.path.insert(1, f"{sys.path[0]}/..")

import health_cases
import list_cases
import lite_cases
from browser import Browser, eventually, fetch_axe
from harness import Sandbox, isolate, lite, run_in_order, wire
from harness.cluster import Group

SETTINGS = ("traceTopicEnable=true", *lite.SETTINGS.split(","))
ATTACK = "<img src=x onerror=window.hacked=1><script>window.hacked=1</script>"
HEART_BEAT = 34
ESSENTIAL_PAGES = ("topics", "messages", "groups", "group", "dead-letters", "brokers", "search")


class Site:
    """The cluster, its console, and a browser."""

    def __init__(self, sandbox, options, axe):
        self.bin, self.screenshots = options.bin, options.screenshots
        self.group = Group(sandbox, broker_settings=SETTINGS, secured=True)
        os.environ["NAMESRV_ADDR"] = self.group.namesrv
        sandbox.start(self.bin / "orbitmq_demo", self.group.namesrv, "--allow-plaintext").wait_for("Sending")
        # This group stops here, so its lag grows however fast the machine is.
        self.mqadmin("consume", "-t", "orders", "-g", "archive", "-s", "first", "--count", "8")
        self.browser = Browser(self.start_console(), sandbox.workdir, axe)

    def start_console(self):
        """Returns its URL."""
        self.console = self.group.sandbox.start(self.bin / "mqadmin", "console", "--listen=127.0.0.1:0")
        return self.console.wait_for(r"console is at (\S+)").group(1)

    def restart_console(self, user=None, password=None):
        """Logs in to a new console, by default as the super user."""
        self.browser.driver.get("about:blank")
        self.console.kill()
        self.browser.url = self.start_console()
        self.browser.open("/search")
        self.browser.fill({"User": user or "root", "Password": password or wire.credentials[1]})
        self.browser.click("Log in")
        self.browser.expect("Log out")

    def mqadmin(self, *arguments):
        result = subprocess.run(
            [self.bin / "mqadmin", *arguments], capture_output=True, text=True, timeout=60, check=False
        )
        return result.stdout + result.stderr

    def json(self, *arguments):
        """Returns the objects that a command prints."""
        return [
            json.loads(line)
            for line in self.mqadmin(*arguments, "--json").splitlines()
            if line.startswith("{")
        ]

    def expect(self, pattern, *arguments, present=True):
        def check():
            output = self.mqadmin(*arguments)
            assert (
                bool(re.search(pattern, output)) == present
            ), f"/{pattern}/ in {arguments}:\n{output[:2000]}"

        eventually(check)

    def first(self, table, *arguments):
        def check():
            rows = self.json(*arguments)[0].get(table)
            assert rows, arguments
            return rows[0]

        return eventually(check)

    def inspect(self, name):
        """Checks the current view in both themes and on a phone."""
        browser = self.browser
        browser.await_loaded()
        for theme, rules in (("light", None), ("dark", ["color-contrast"])):
            browser.set_theme(theme)
            violations = browser.accessibility_violations(rules)
            assert not violations, f"{name}, {theme}: {violations}"
            if self.screenshots:
                browser.screenshot(self.screenshots / f"{name}-{theme}.png")
        browser.set_theme("light")
        browser.resize(390, 800)

        def fits():
            assert browser.run("return document.documentElement.scrollWidth") <= 390, f"{name} is too wide"
            hidden = browser.run("return [...document.querySelectorAll('th')].filter((th) => "
                                 "!th.offsetWidth || th.getBoundingClientRect().right > 390)"
                                 ".map((th) => th.textContent)")
            assert name not in ESSENTIAL_PAGES or not {"Lag", "State", "Body"} & set(hidden), (name, hidden)

        eventually(fits)
        if self.screenshots:
            browser.screenshot(self.screenshots / f"{name}-phone.png")
        browser.resize(1360, 900)


def without_browser_errors(case):
    """A case can return the HTTP statuses that it provokes, which Chromium logs as errors."""

    def run(site):
        site.browser.errors()
        provoked = case(site) or ()
        errors = [
            text
            for text in site.browser.errors()
            if not any(f"status of {code}" in text for code in provoked)
        ]
        assert not errors, errors

    run.__name__ = case.__name__
    return run


def login_needs_the_right_password(site):
    browser = site.browser
    browser.open("/topics")
    site.inspect("login")
    for password, expected in (("wrong", "the password is wrong"), (wire.credentials[1], "reminders")):
        browser.fill({"User": "root", "Password": password})
        browser.click("Log in")
        browser.expect(expected)
    return [403]


def topic_is_created_edited_and_limited(site):
    browser = site.browser
    browser.open("/topics")
    command = browser.preview("Create topic", {"Name": "scratch", "Queues per broker": "2"})
    assert "updateTopic --topic scratch --readQueueNums 2" in command, command
    site.expect("scratch", "topicList", present=False)
    browser.confirm()
    browser.expect("Recent producers")
    site.expect(r'"writeQueueNums":\s*2', "topicRoute", "-t", "scratch")
    browser.change("Edit", {"Queues per broker": "3", "Retention in hours": "5"})
    browser.expect("5 hours")
    site.expect(r'"writeQueueNums":\s*3', "topicRoute", "-t", "scratch")
    browser.change("Edit quota", {"Messages sent per second": "1234"})
    browser.expect("of 1,234")
    site.expect("1234", "quotas", "-c", "DefaultCluster", "--json")


def messages_are_sent_tailed_filtered_and_resent(site):
    browser = site.browser
    browser.open("/topics/scratch/messages?start=tail")
    browser.expect("Waiting for messages")
    browser.change(
        "Send a message",
        {
            "Body": '{"id":12345678901234567890}',
            "Tag": "gold",
            "Keys": "key-1",
            "Properties": '{"weight":"31"}',
        },
        result=["Its id is"],
    )
    browser.expect("12345678901234567890")
    site.expect("weight=31", "printMsg", "-t", "scratch")
    for condition, expected in (("weight > 40", "Nothing matches"), ("weight > 30", "key-1")):
        browser.fill({"Start": "Oldest first", "SQL92 filter": condition})
        browser.click("Show")
        browser.expect(expected)
    browser.click("Find a message")
    browser.fill({"Topic": "scratch", "Message id or key": "key-1"})
    browser.click("Find", selector="form button")
    browser.click("", "key-1")
    browser.expect('"id": 12345678901234567890')
    browser.click("Hex")
    browser.expect("7b 22 69 64")
    browser.change("Resend", result=["Its id is"])
    browser.change("Edit and send", {"Body": "edited"}, result=["Its id is"])
    site.expect(r"(?s)(weight=31.*){3}", "printMsg", "-t", "scratch")
    site.expect(r"(?s)(KEYS=key-1.*TAGS=gold.*){3}", "printMsg", "-t", "scratch")
    site.expect("edited", "printMsg", "-t", "scratch")


def expanded_body_stays_open_in_a_live_tail(site):
    browser = site.browser
    browser.open("/topics/orders/messages?start=tail")
    eventually(lambda: browser.run("document.querySelector('td summary').click()"))

    def moved_down():
        assert browser.run("return document.querySelector('td pre').closest('tr').sectionRowIndex") > 0

    eventually(moved_down)
    browser.open("/search?topic=orders&q=order-90")
    browser.click("", selector="td summary")
    browser.expect('"currency": ')
    site.inspect("expanded-body")


def offsets_are_reset_after_a_preview(site):
    browser = site.browser
    site.mqadmin("consume", "-t", "scratch", "-g", "reader", "-s", "first", "--count", "3")
    site.expect('"lag":0', "why", "reader", "--json")
    browser.open("/groups/reader")
    browser.preview("Reset offsets", {"Topic": "scratch", "Reset to": "The oldest message"})
    browser.expect("receives 3 messages again", "Offset after")
    site.inspect("reset-preview")
    browser.confirm()
    site.expect('"lag":3', "why", "reader", "--json")
    browser.change("Reset offsets", {"Topic": "scratch", "Reset to": "The end, skipping the backlog"})
    site.expect('"lag":0', "why", "reader", "--json")
    browser.change("Reset offsets", {"Topic": "scratch"})
    site.expect('"lag":3', "why", "reader", "--json")


def groups_are_created_edited_and_deleted(site):
    browser = site.browser
    browser.open("/groups")
    browser.change("Create group", {"Name": "temporary", "Retries before": "7"})
    site.expect(r"retryMaxTimes\W+7", "getConsumerConfig", "-g", "temporary")
    browser.click("temporary")
    browser.expect("has no members")
    browser.change("Edit", {"Deliver messages": False})
    site.expect(r"consumeEnable\W+false", "getConsumerConfig", "-g", "temporary")
    browser.change("Edit quota", {"Messages consumed per second": "4321"})
    site.expect("4321", "quotas", "-c", "DefaultCluster", "--json")
    browser.change("Delete", {"Also delete its offsets": True})
    browser.expect("billing", absent=["temporary"])
    site.expect("retryMaxTimes", "getConsumerConfig", "-g", "temporary", present=False)
    return [404]  # The group's page may refresh just after the deletion.


def markup_in_messages_and_names_stays_text(site):
    browser = site.browser
    for body in (ATTACK, json.dumps({ATTACK: ATTACK})):
        site.mqadmin(
            "sendMessage",
            "-t",
            "scratch",
            "-p",
            body,
            "-c",
            ATTACK,
            "-k",
            ATTACK,
            "--user-properties",
            json.dumps({ATTACK: ATTACK, "__proto__": "x"}),
        )
    site.mqadmin(
        "sendMessage", "-t", "scratch", "-p", "x", "-c", ATTACK, "-k", ATTACK, "--deliver-after", "1h"
    )
    site.mqadmin("createUser", "-c", "DefaultCluster", "-u", ATTACK, "-p", "secret-password")
    master = site.group.master.broker
    with wire.Connection(master) as client:
        consumer = {
            "groupName": "reader",
            "consumeType": "CONSUME_PASSIVELY",
            "messageModel": "CLUSTERING",
            "subscriptionDataSet": [{"topic": "scratch", "subString": ATTACK, "tagsSet": [ATTACK]}],
        }
        heartbeat = {
            "clientID": ATTACK,
            "producerDataSet": [{"groupName": "shop"}],
            "consumerDataSet": [consumer],
        }
        assert client.call(HEART_BEAT, body=json.dumps(heartbeat).encode()).code == 0
        for path in (
            "/timers/scratch",
            "/security",
            "/security/audit",
            f"/brokers/{master}/connections",
            "/groups/reader",
            "/topics/" + ATTACK.replace("/", "%2F"),
            f"/search?topic={ATTACK}&q=x",
            "/topics/scratch/messages",
        ):
            browser.open(path)
            browser.expect(ATTACK)
            assert not browser.run(
                "return window.hacked || document.querySelector('main img, main script')"
            ), path
    for row in ("<img", '{"<img'):
        browser.open("/topics/scratch/messages")
        browser.click(row, selector="summary")
        browser.expect("Hex")
        assert ATTACK in browser.find("td pre", "").text
        assert not browser.run("return window.hacked || document.querySelector('main img, main script')")
        browser.click("", row)
        browser.expect("Properties", ATTACK, "__proto__")
        browser.preview("Edit and send", {})
        assert not browser.run(
            "return window.hacked || document.querySelector(':is(main, dialog) :is(img, script)')"
        )
    return [404]


def timer_is_recalled_and_topic_is_purged_and_deleted(site):
    browser = site.browser
    site.expect("onerror", "timers", "-t", "scratch", "--list")
    browser.open("/timers")
    browser.click("scratch")
    browser.click("", "onerror")
    browser.expect("Pending message", ATTACK, "Hex")
    browser.driver.back()
    browser.change("Recall")
    browser.expect("No pending timers")
    site.expect("onerror", "timers", "-t", "scratch", "--list", present=False)
    browser.open("/topics/scratch/messages")
    browser.change("Purge")
    browser.expect("The topic is empty")
    site.expect("edited", "printMsg", "-t", "scratch", present=False)
    browser.change("Delete")
    browser.expect("reminders", absent=["scratch"])
    site.expect(r"(?m)^scratch", "topicList", present=False)


def transactions_are_committed_and_rolled_back(site):
    browser = site.browser
    browser.open("/transactions")
    for button, delivered in (("Commit", True), ("Roll back", False)):

        def oldest():
            transaction = site.first("transactions", "transactions")
            assert transaction["ageMs"] >= 2000, transaction
            return transaction["msgId"]

        message_id = eventually(oldest)
        browser.click(message_id)
        browser.expect("Pending message", message_id, "Hex")
        if delivered:
            site.inspect("pending-message")
        browser.driver.back()
        browser.change(button, row=message_id)
        site.expect(message_id, "transactions", present=False)
        site.expect(message_id, "printMsg", "-t", "payments", present=delivered)


def popped_messages_are_released(site):
    browser = site.browser
    browser.open("/groups/warehouse")
    for many in (False, True):
        held = site.first("inFlight", "inFlight", "-g", "warehouse", "--older-than", "2")
        if many:
            browser.change("Release many", {"Popped at least": "2"})
        else:
            browser.change("Release", row=f"orders / {held['queueId']} / {held['offset']}")
        site.expect(f'"poppedMs":{held["poppedMs"]},', "inFlight", "-g", "warehouse", "--json", present=False)


def dead_letters_are_exported_and_resent(site):
    browser = site.browser

    def letters():
        return site.json("deadLetters", "-g", "shipping")

    before = letters()
    assert len(before) >= 2, before
    browser.open("/dead-letters")
    browser.click("shipping")
    browser.click("Export")

    def exported():
        file = browser.downloads / "shipping-dead-letters.jsonl"
        assert (
            file.exists()
            and [json.loads(line) for line in file.read_text().splitlines()][: len(before)] == before
        )

    eventually(exported)
    browser.click("", before[1]["msgId"], "input")
    browser.change("Resend selected", {}, result=["are resent", before[1]["msgId"]])
    assert [letter["msgId"] for letter in letters() if letter["resentTimestamp"]] == [before[1]["msgId"]]
    browser.expect(before[0]["failureReason"], before[0]["failureConsumer"])
    browser.click("", before[0]["msgId"], "input")
    browser.change("Discard selected", result=["are discarded", before[0]["msgId"]])
    browser.preview("Resend all", {})
    browser.expect("skip 1 already resent and 1 already discarded")
    browser.confirm("are resent", "Already resent", "Already discarded")
    assert letters()[0]["discardedTimestamp"]
    assert all(letter["resentTimestamp"] for letter in letters()[1 : len(before)])
    browser.open(f"/topics/%25DLQ%25shipping/messages/broker-a/0/{before[0]['queueOffset']}")
    assert before[0]["offsetMsgId"] in browser.preview("Resend", {})


def users_and_acls_are_managed(site):
    browser = site.browser
    cluster = ("-c", "DefaultCluster")
    browser.open("/security")
    browser.change("Delete", row="onerror")
    site.expect("onerror", "listUser", *cluster, present=False)
    for name in ("billing-service", "intern"):
        assert "hunter2" not in browser.preview("Create user", {"Name": name, "Password": "hunter2-hunter2"})
        browser.confirm()
    browser.change("Edit", {"Status": "Disabled"}, row="intern")
    site.expect(r"intern +Normal +disable", "listUser", *cluster)
    browser.click("ACLs")
    for resource in ("Topic:orders", "Group:billing", "Topic:payments"):
        browser.change("Add entry", {"User": "billing-service", "Resource": resource, "Actions": "Sub, Get"})
    site.expect(r"Topic:payments +Sub,Get", "listAcl", *cluster)
    browser.change("Delete", row="Topic:payments")
    site.expect("Topic:payments", "listAcl", *cluster, present=False)
    browser.click("Audit log")
    browser.expect("AUTH_DELETE_ACL", "root")


def keyboard_alone_can_make_a_change(site):
    browser = site.browser
    browser.open("/topics")

    def press(*keys):
        ActionChains(browser.driver).send_keys(*keys).perform()

    press(Keys.TAB, Keys.ENTER, Keys.TAB, Keys.ENTER)
    browser.expect("Queues per broker")
    press("by-keyboard", Keys.ENTER)
    browser.expect("This will create")
    press(Keys.TAB, Keys.ENTER)
    site.expect("by-keyboard", "topicList")
    browser.expect("Recent producers")


def setting_is_changed_and_marked(site):
    browser = site.browser
    master = site.group.master.broker
    browser.open(f"/brokers/{master}/configuration")
    browser.fill({"Search": "fileReservedTime"})
    browser.expect("1–3 of 3")  # The rows move when the search takes effect.
    browser.change("Edit", {"Value": "48"}, row="fileReservedTime")
    browser.expect("Changed", "Default: 72")
    site.expect(r"fileReservedTime\W+48", "getBrokerConfig", "-b", master)
    assert "q=fileReservedTime" in browser.driver.current_url


def every_page_is_accessible_and_fits_a_phone(site):
    browser = site.browser
    master = site.group.master.broker
    if site.screenshots:
        time.sleep(120)  # Lets the charts fill, and the slow group fall behind.
    pages = {
        "overview": ("/", "Leader", "epoch 1", "In sync", "Shared limits"),
        "topics": ("/topics", "payments", "DefaultCluster", "Lag"),
        "topic": ("/topics/orders", "analytics", "Recent producers", "Size", "iB"),
        "messages": ("/topics/orders/messages", "currency"),
        "groups": ("/groups?sort=lag&order=desc", "analytics"),
        "group": ("/groups/analytics", "Lag per queue", "Members"),
        "pop-group": ("/groups/warehouse", "Any pop consumer"),
        "dead-letter-groups": ("/dead-letters", "shipping"),
        "dead-letters": ("/dead-letters/shipping", "order-"),
        "timer-topics": ("/timers", "reminders"),
        "timers": ("/timers/reminders", "cart-"),
        "transactions": ("/transactions", "checkout"),
        "brokers": ("/brokers", "Master", "Slave"),
        "broker": (f"/brokers/{master}", "Healthy", "Replicas of broker-a", "OrbitMQ release"),
        "configuration": (f"/brokers/{master}/configuration?changed=true", "Changed", "Hand over"),
        "connections": (f"/brokers/{master}/connections", "Producer", "billing"),
        "users": ("/security", "Super user"),
        "acls": ("/security/acls", "Topic:orders"),
        "audit": ("/security/audit", "root"),
        "body-search": ("/topics/orders/messages?body=NO-SUCH-TEXT", "Nothing matches"),
        "not-found": ("/nowhere", "leads nowhere"),
        "search": ("/search?topic=orders&q=order-90", "currency"),
    }
    for name, (path, *texts) in pages.items():
        browser.run("history.pushState(null, '', arguments[0]); dispatchEvent(new Event('popstate'))", path)
        browser.expect(*texts)
        site.inspect(name)
    browser.click("", "order-90")
    browser.expect("Dead letter", "Consumed by billing", "Failed in shipping")
    site.inspect("message")
    names = browser.run("return [...document.querySelectorAll('dt code')].map((name) => name.textContent)")
    assert names.index("KEYS") < names.index("CLUSTER") < names.index("UNIQ_KEY"), names
    browser.click("Edit and send")
    browser.expect("Delay in seconds")
    site.inspect("send-form")


def master_is_handed_over_and_drained(site):
    browser, group = site.browser, site.group
    successor = group.others(group.master)[0]
    browser.open(f"/brokers/{group.master.broker}")
    browser.change("Hand over", {"New master": successor.broker})
    group.await_healthy(group.epoch + 1)
    site.expect(rf"MasterAddr\s+{successor.broker}", "getSyncStateSet", "-b", "broker-a")
    browser.open("/security/audit?q=ELECT_MASTER")
    browser.expect("CONTROLLER_ELECT_MASTER", "root", "broker-a")
    browser.open(f"/brokers/{successor.broker}")
    browser.preview("Drain", {})
    browser.expect("What remains", "sends to it will fail")
    browser.confirm("not safe to stop yet")
    site.expect(r"brokerPermission\W+4", "getBrokerConfig", "-b", successor.broker)
    browser.open("/")
    health_cases.follow_remedy(browser, "Resume writes")
    browser.expect("This will restore the write permission")
    browser.confirm()
    site.expect(r"brokerPermission\W+6", "getBrokerConfig", "-b", successor.broker)


def overview_follows_a_failover(site):
    browser, group = site.browser, site.group
    browser.open("/")
    group.master.broker_process.kill()
    browser.expect(f"epoch {group.epoch + 1}", "Down", "Remedy")
    site.inspect("overview-failover")
    return [502, 503]


def logout_ends_the_session(site):
    browser = site.browser
    browser.click("Log out")
    browser.expect("Log in as a user")
    browser.open("/topics")
    browser.expect("Log in as a user")
    return [401, 502, 503]


CASES = (
    login_needs_the_right_password,
    topic_is_created_edited_and_limited,
    messages_are_sent_tailed_filtered_and_resent,
    offsets_are_reset_after_a_preview,
    groups_are_created_edited_and_deleted,
    markup_in_messages_and_names_stays_text,
    timer_is_recalled_and_topic_is_purged_and_deleted,
    transactions_are_committed_and_rolled_back,
    popped_messages_are_released,
    dead_letters_are_exported_and_resent,
    lite_cases.lite_group_is_created_and_shows_its_lagging_lite_topics,
    lite_cases.lite_topics_are_listed_read_and_sent_to,
    users_and_acls_are_managed,
    keyboard_alone_can_make_a_change,
    every_page_is_accessible_and_fits_a_phone,
    expanded_body_stays_open_in_a_live_tail,
    setting_is_changed_and_marked,
    health_cases.lagging_group_is_named_and_its_remedy_opens_the_action,
    health_cases.incomplete_check_is_not_a_clean_result,
    health_cases.user_sees_only_permitted_actions_and_plain_errors,
    health_cases.open_page_repeats_no_denied_request,
    health_cases.charts_have_history_at_login,
    *list_cases.CASES,
    master_is_handed_over_and_drained,
    overview_follows_a_failover,
    health_cases.dead_replica_stays_visible_in_a_new_console,
    health_cases.blocked_replication_port_turns_the_topology_red,
    health_cases.controllers_list_the_replicas_when_all_are_dead,
    health_cases.lists_do_not_claim_to_be_empty_without_a_broker,
    logout_ends_the_session,
)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "bin", type=lambda text: pathlib.Path(text).resolve(), help="the directory with the programs"
    )
    parser.add_argument("--screenshots", type=pathlib.Path, metavar="DIR")
    options = parser.parse_args()
    axe = fetch_axe(options.bin.parent / "axe")  # Before this process loses its network.
    # The process namespace ends Chromium and its helpers, which detach from their parent.
    isolate("--net", "--pid", "--kill-child", "--mount-proc", scratch=True)
    programs = options.bin / "mqnamesrv", options.bin / "mqbroker", None
    with contextlib.ExitStack() as stack:
        def prepare(sandbox):
            site = Site(sandbox, options, axe)
            stack.callback(site.browser.close)
            return [site]

        return run_in_order(prepare, lambda workdir: Sandbox(workdir, programs),
                            cases=map(without_browser_errors, CASES))


if __name__ == "__main__":
    sys.exit(main())
