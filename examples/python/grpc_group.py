"""The RocketMQ 5 gRPC client sends messages with tags and keys, and a simple consumer filters them by tag.

    pip install rocketmq-python-client && python examples/python/grpc_group.py
"""
import os

from rocketmq import ClientConfiguration, Credentials, FilterExpression, Message, Producer, SimpleConsumer

node = ClientConfiguration(os.environ.get("GRPC", "127.0.0.1:8081"), Credentials(), request_timeout=30)
topic = "example-python-grpc"

shop = Producer(node, (topic,))
shop.startup()
for number, state in enumerate(("open", "paid", "sent")):
    order = Message()
    order.topic, order.body, order.tag, order.keys = topic, b"42 EUR", state, f"order-{number}"
    print("stored as", shop.send(order).message_id)

billing = SimpleConsumer(node, "example-python-accounts", {topic: FilterExpression("paid || sent")}, await_duration=5)
billing.startup()
got = 0
while got < 2:
    for order in billing.receive(16, 60) or ():  # invisible to other consumers for a minute
        print(*order.keys, "is", order.tag)
        billing.ack(order)
        got += 1
billing.shutdown()
shop.shutdown()
