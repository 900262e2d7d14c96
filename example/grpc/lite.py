# SPDX-License-Identifier: Apache-2.0
# Sends to two lite topics and reads one of them. For the setup, see docs/features/lite-topics.md.
import threading

from rocketmq import (ClientConfiguration, ConsumeResult, Credentials, LitePushConsumer, Message,
                      MessageListener, Producer)

configuration = ClientConfiguration("127.0.0.1:8081", Credentials())
finished = threading.Event()


class Printer(MessageListener):
    def consume(self, message):
        print(f"{message.lite_topic}: {message.body.decode()}")
        if message.body == b"bye":
            finished.set()
        return ConsumeResult.SUCCESS


producer = Producer(configuration, ["Chats"])
producer.startup()
for chat, text in [("chat-1", "hello"), ("chat-2", "anyone there?"), ("chat-1", "bye")]:
    message = Message()
    message.topic = "Chats"
    message.lite_topic = chat
    message.body = text.encode()
    producer.send(message)
producer.shutdown()

consumer = LitePushConsumer(configuration, "chat-servers", "Chats", Printer())
consumer.startup()
consumer.subscribe_lite("chat-1")
finished.wait()
consumer.shutdown()
