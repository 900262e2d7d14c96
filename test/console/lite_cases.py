# SPDX-License-Identifier: Apache-2.0
"""The cases of browser_test.py about lite topics."""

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


def lite_topics_are_listed_read_and_sent_to(site):
    browser, cluster = site.browser, ("-c", "DefaultCluster")
    site.mqadmin("updateTopic", *cluster, "-t", "rooms", "-a", "+message.type=LITE")
    site.expect("rooms", "topicList")
    master = site.json("getBrokerLiteInfo")[0]["brokers"][0]["broker"]
    lite.call(master, *(lite.send("rooms", f"room-{n:02}") for n in range(60)))
    browser.open("/topics/rooms")
    browser.expect("room-49", "50 shown", absent=["room-50"])
    site.inspect("lite-topics")
    browser.click("Load more")
    browser.expect("room-59", "60 shown")
    browser.change("Send to a lite topic", {"Lite topic": "lobby", "Body": "welcome"}, result=["Its id"])
    browser.fill({"Name starts with": "lob"})
    browser.click("Search")
    browser.expect("lobby", "1 shown", absent=["room-00"])
    browser.click("lobby")
    browser.expect("A lite topic of rooms", "welcome", "1 shown")
    browser.change("Send a message", {"Body": "goodbye"}, result=["Its id"])
    browser.expect("goodbye", "2 shown")
    site.expect(r"welcome\s+goodbye", "consume", "-t", "rooms", "-l", "lobby", "-s", "first", "-e")
    site.inspect("lite-topic")

    # Pretends that the brokers are Apache's. suite_console.py checks that the console recognizes real ones.
    browser.run("""
        const real = fetch;
        window.fetch = async (...request) => {
          const response = await real(...request);
          if (request[0] !== '/api/v1/session') return response;
          return Response.json({...(await response.json()), extensions: false});
        }""")
    browser.click("rooms")
    browser.expect("Apache's brokers cannot list lite topics", absent=["room-00"])
    browser.fill({"Lite topic": "lobby"})
    browser.click("Open")
    browser.expect("goodbye")

    browser.open("/topics/orders")
    browser.expect("Stored messages", absent=["Lite topics"])
    site.mqadmin("deleteTopic", *cluster, "-t", "rooms")
