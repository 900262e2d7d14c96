# SPDX-License-Identifier: Apache-2.0
"""Requests about lite topics, as (code, ext, body) for wire.Connection."""

import json

from . import wire

SETTINGS = "enableLmq=true,enableMultiDispatch=true"


def send(parent, name):
    return wire.send_request(parent, b"text", {"__LITE_TOPIC": name})


def subscribe(parent, group, *names, action="PARTIAL_ADD"):
    change = {"action": action, "clientId": "client", "group": group, "topic": parent, "liteTopicSet": names}
    return 200071, {}, json.dumps({"subscriptionSet": [change]}).encode()


def pop(parent, group):
    """Takes one message for an hour."""
    header = {"clientId": "client", "consumerGroup": group, "topic": parent, "maxMsgNum": 1}
    return 200070, {**header, "invisibleTime": 3600000, "pollTime": 5000}, b""


def call(broker, *requests):
    """Returns the last response. All must be successful."""
    with wire.Connection(broker) as connection:
        responses = [connection.call(*request) for request in requests]
    assert all(response.code == 0 for response in responses), responses
    return responses[-1]
