# SPDX-License-Identifier: Apache-2.0
"""The cases of browser_test.py about long lists, previews of losses, jobs and quotas."""

import json
import time

import scenes
from browser import eventually

CLUSTER = ("-c", "DefaultCluster")


def create_topic(site, name):
    site.mqadmin("updateTopic", *CLUSTER, "-t", name, "-r", "1", "-w", "1")
    site.expect("broker-a", "topicRoute", "-t", name)
    return site.group.master.broker


def column(browser, number):
    return browser.run(
        "return [...document.querySelectorAll('tbody tr')].map((row) => row.cells[arguments[0]].innerText)",
        number)


def expect_column(browser, number, expected):
    def check():
        assert [text.strip() for text in column(browser, number)] == expected, column(browser, number)

    eventually(check)


def timers_with_one_due_time_are_all_paged(site):
    browser, ids = site.browser, [f"timer-{number}" for number in range(250)]
    scenes.send_timers(create_topic(site, "same-time"), "same-time", ids, int(time.time() + 3600) * 1000)
    browser.open("/timers/same-time")
    for button, first in ((None, 0), ("Next", 100), ("Next", 200), ("Previous", 100), ("Previous", 0)):
        if button:
            browser.click(button)
        expect_column(browser, 1, ids[first : first + 100])


def previews_count_timers_transactions_and_dead_letters(site):
    browser = site.browser
    scenes.open_transactions(site.group.master.broker, "same-time", ["half"])
    browser.open("/topics/same-time")
    browser.preview("Delete")
    browser.expect("250 pending timer", "1 open transaction")
    browser.confirm()
    browser.open("/groups/shipping")
    browser.preview("Delete", {})
    browser.expect("dead letter")
    browser.open("/topics/orders")
    browser.click("Send a message", selector="main button")
    browser.fill({"Body": "x", "Delay in seconds": str(115 * 86400)})
    browser.click("Preview")
    browser.expect("exceeds timerMaxDelaySec")
    return [404, 409]


def row_actions_are_within_reach_on_a_phone(site):
    browser = site.browser
    browser.resize(390, 800)
    for path in ("/timers/reminders", "/transactions", "/security", "/security/acls", "/quotas",
                 f"/brokers/{site.group.master.broker}/configuration"):
        browser.open(path)

        def uncovered(path=path):
            reachable = browser.run("""
                return [...document.querySelectorAll('td button')].slice(0, 2).map((button) => {
                  scrollBy(0, button.getBoundingClientRect().top - 400);
                  const {left, right, top, height} = button.getBoundingClientRect();
                  return right <= 390 && document.elementFromPoint(left + 5, top + height / 2) === button;
                })""")
            assert reachable and all(reachable), (path, reachable)

        eventually(uncovered)
    browser.resize(1360, 900)


def live_tail_shows_the_newest_of_a_burst(site):
    browser, broker = site.browser, create_topic(site, "burst")
    browser.open("/topics/burst/messages?start=tail")
    browser.run("Object.defineProperty(document, 'hidden', {value: true, configurable: true})")
    scenes.send_numbered(broker, "burst", range(1000))
    browser.run("delete document.hidden")
    expect_column(browser, 5, [f"number-{number}." for number in range(999, 799, -1)])
    scenes.send_numbered(broker, "burst", [1000])
    expect_column(browser, 5, [f"number-{number}." for number in range(1000, 800, -1)])


def messages_are_listed_backwards_and_back_returns_to_the_place(site):
    browser = site.browser
    browser.open("/topics/burst/messages?start=offset&offset=500")
    expect_column(browser, 2, [str(offset) for offset in range(500, 550)])
    browser.click("Earlier messages")
    expect_column(browser, 2, [str(offset) for offset in range(499, 449, -1)])
    browser.click("Load more")
    link = eventually(lambda: browser.find("a", "", "number-420."))
    top = browser.run("arguments[0].scrollIntoView({block: 'center'}); return scrollY", link)
    link.click()
    browser.expect("Message 0:420")
    browser.driver.back()
    expect_column(browser, 2, [str(offset) for offset in range(499, 399, -1)])

    def scrolled_back():
        assert top > 1000 and abs(browser.run("return scrollY") - top) < 2

    eventually(scrolled_back)


def send_shows_the_id_and_properties_keep_their_blanks(site):
    browser, value = site.browser, "  two  blanks\n\tand a tab "
    browser.open("/topics/burst")
    browser.preview("Send a message", {"Body": "x", "Properties": json.dumps({"spaced": value})})
    browser.click("", selector="footer button:last-child")
    browser.expect("Its id is")
    message_id = browser.find("a", "").text
    site.expect(message_id, "printMsg", "-t", "burst")
    browser.click(message_id)
    browser.click("", selector="td a")
    browser.expect(message_id, "spaced")
    assert browser.run("return document.querySelector('dd > .verbatim').innerText") == value


def names_appear_before_the_metrics(site):
    browser = site.browser
    browser.open("/search")
    browser.run("""
        const realFetch = fetch;
        const released = new Promise((resolve) => (window.release = resolve));
        window.fetch = async (path, options) => {
          if (/topics\\?(?!.*namesOnly)/.test(path)) await released;
          return realFetch(path, options);
        };""")
    browser.click("Topics")
    browser.expect("burst", "…", absent=["1,002"])
    browser.run("release()")
    browser.expect("1,002", absent=["…"])


def stuck_call_is_shown_in_the_list_and_on_the_page(site):
    browser, queue = site.browser, {"brokerName": "broker-a", "queueId": 0, "topic": "burst"}
    site.mqadmin("updateSubGroup", *CLUSTER, "-g", "everybody", "-d", "true")
    with scenes.member(site.group.master.broker, "everybody", queue, "BROADCASTING", cachedMsgCount=1,
                       cachedMsgMinOffset=990):
        browser.open("/groups?q=everybody")
        browser.find(".badge", "Stuck", "everybody")
        expect_column(browser, 5, ["12"])
        browser.click("everybody")
        browser.expect("Stuck queue: burst queue 0", "offset 990, message THE-ID")


def topic_names_the_quota_that_rejects_its_sends(site):
    browser = site.browser
    site.mqadmin("updateQuota", *CLUSTER, "--topic", "burst", "--sendMessages", "1")
    site.expect("burst", "quotas", *CLUSTER)
    scenes.exceed_send_quota(site.group.master.broker, "burst")
    browser.open("/topics/burst")
    browser.expect("Sends to this topic are being rejected", "the quota of topic burst")
    browser.click("All quotas")
    browser.expect("burst", "temporary", "Messages sent per second")
    site.inspect("quotas")
    browser.change("Edit", {"Messages sent per second": "unlimited"}, row="burst")
    browser.expect("temporary", absent=["burst"])


def background_drain_is_listed_stopped_and_ended_by_resuming(site):
    browser, page = site.browser, f"/brokers/{site.group.master.broker}"
    for stops in (True, False):
        browser.open(page)
        browser.preview("Drain", {"Keep checking": True})
        browser.click("", selector="footer button:last-child")
        browser.click("Continue in the background")
        browser.expect("Writes stopped", "not safe to stop yet", "archive", absent=["is drained"])
        browser.open("/jobs")
        browser.expect("Running", "Drain: revoke the write permission of broker-a")
        if stops:
            site.inspect("jobs")
            browser.click("Stop")
        else:
            browser.open(page)
            site.inspect("draining-broker")
            browser.change("Resume writes")
            browser.open("/jobs")
        browser.expect("Stopped", absent=["Running"])


CASES = (
    timers_with_one_due_time_are_all_paged,
    previews_count_timers_transactions_and_dead_letters,
    live_tail_shows_the_newest_of_a_burst,
    messages_are_listed_backwards_and_back_returns_to_the_place,
    send_shows_the_id_and_properties_keep_their_blanks,
    names_appear_before_the_metrics,
    stuck_call_is_shown_in_the_list_and_on_the_page,
    row_actions_are_within_reach_on_a_phone,
    topic_names_the_quota_that_rejects_its_sends,
    background_drain_is_listed_stopped_and_ended_by_resuming,
)
