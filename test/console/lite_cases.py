# SPDX-License-Identifier: Apache-2.0
"""The case of browser_test.py about lite topics."""

from browser import eventually
from harness import lite


def lite_group_is_created_and_shows_its_lagging_lite_topics(site):
    browser = site.browser
    site.mqadmin("raiseFormatLevel", "--level", "2", "--yes")
    browser.open("/topics")
    browser.change("Create topic", {"Name": "chat", "Message type": "LITE"})
    browser.open("/groups")
    browser.change("Create group", {"Name": "agents", "Parent topic": "chat", "Subscriptions": "Exclusive"})
    site.expect("lite.sub.model=Exclusive", "getConsumerConfig", "-g", "agents")
    master = site.json("getBrokerLiteInfo")[0]["brokers"][0]["broker"]
    lite.call(master, *(lite.send("chat", f"session-{n}") for n in (1, 1, 2)))
    eventually(lambda: lite.call(master, lite.subscribe("chat", "agents", "session-1", "session-2")))
    lite.call(master, lite.pop("chat", "agents"))
    browser.open("/groups/agents")
    browser.expect("Lite topics that lag most", "session-2", "Message in flight", "chat / session-1 / 0")
    # Its lag would disturb the cases about health and draining.
    cluster = ("-c", "DefaultCluster")
    browser.open("/search")
    site.mqadmin("deleteSubGroup", *cluster, "-g", "agents")
    site.mqadmin("deleteTopic", *cluster, "-t", "chat")
