# SPDX-License-Identifier: Apache-2.0
# Sends a message to `mqbroker --standalone` and receives it, with Apache's gRPC client for Python.
from rocketmq import ClientConfiguration, Credentials, FilterExpression, Message, Producer, SimpleConsumer

configuration = ClientConfiguration("127.0.0.1:8081", Credentials())

producer = Producer(configuration, ["hello-python"])
producer.startup()
message = Message()
message.topic = "hello-python"
message.body = b"hello from Python"
print("sent:", producer.send(message).message_id)
producer.shutdown()

consumer = SimpleConsumer(configuration, "python-readers", {"hello-python": FilterExpression("*")})
consumer.startup()
for received in consumer.receive(max_message_num=16, invisible_duration=30):
    print("received:", received.body.decode())
    consumer.ack(received)
consumer.shutdown()
