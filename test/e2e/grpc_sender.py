# SPDX-License-Identifier: Apache-2.0
"""Sends ten messages per second with the official gRPC client for Python, until it is killed.

usage: grpc_sender.py ENDPOINT USER PASSWORD TOPIC
"""

import itertools
import sys
import time

import rocketmq

endpoint, user, password, topic = sys.argv[1:]
configuration = rocketmq.ClientConfiguration(endpoint, rocketmq.Credentials(user, password))
producer = rocketmq.Producer(configuration, [topic], tls_enable=True)
producer.startup()
for number in itertools.count():
    message = rocketmq.Message()
    message.topic, message.body = topic, str(number).encode()
    try:
        print("sent", producer.send(message).message_id, flush=True)
    except Exception as error:  # The client also raises plain Exceptions.
        print("failed", time.strftime("%H:%M"), " ".join(repr(error).split())[:200], flush=True)
    time.sleep(0.1)
