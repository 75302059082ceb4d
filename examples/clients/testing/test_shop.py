"""Application tests with gRPC clients. Install requirements.txt, and run `pytest`."""

import time
from datetime import timedelta

import pytest
from rocketmq import (ClientConfiguration, ConsumeResult, Credentials, FilterExpression, Message,
                      MessageListener, Producer, PushConsumer)


class Shop(MessageListener):
    """The application under test. Its consumer fails for payments."""

    def __init__(self, endpoint):
        configuration = ClientConfiguration(endpoint, Credentials(), "", 30)
        self.received = []
        self.producer = Producer(configuration, ["events"])
        self.consumer = PushConsumer(configuration, "shop", self, {"events": FilterExpression()})

    def send(self, text, delay=None):
        message = Message()
        message.topic = "events"
        message.body = text.encode()
        if delay:
            message.delivery_timestamp = int(time.time() + delay.total_seconds())
        self.producer.send(message)

    def consume(self, message):
        self.received.append(message.body.decode())
        return ConsumeResult.FAILURE if b"payment" in message.body else ConsumeResult.SUCCESS


@pytest.fixture(scope="module")
def shop(shared_broker):
    shop = Shop(shared_broker.endpoint)
    shop.producer.startup()
    shop.consumer.startup()
    yield shop
    shop.consumer.shutdown()
    shop.producer.shutdown()


def test_gives_up_after_16_retries(broker, shop):
    shop.send("payment 7")
    broker.wait_until_consumed("shop", retries="advance")
    assert shop.received.count("payment 7") == 17
    assert [one["body"] for one in broker.messages("events", "dead")] == ["payment 7"]


def test_cancels_after_30_minutes(broker, shop):
    shop.send("cancel 42", delay=timedelta(minutes=30))
    assert [one["state"] for one in broker.messages("events")] == ["delayed"]
    broker.advance_time(timedelta(minutes=30))
    broker.wait_until_consumed("shop")
    assert "cancel 42" in shop.received
