"""The application of test/calm/programs.ts, for the C++ remoting client in Python's package `rocketmq`."""

import functools
import json
import os
import sys
import time

from rocketmq.client import Message, Producer, PushConsumer, SendStatus

consumers = []


def started(client):
    client.set_namesrv_addr(sys.argv[1])
    keys = os.environ["ROCKETMQ_ACCESS_KEY"], os.environ["ROCKETMQ_SECRET_KEY"]
    if all(keys):
        client.set_session_credentials(*keys, "ALIYUN")
    client.start()
    return client


@functools.cache
def producer():
    return started(Producer("Producers"))


def send(topic, _is_ordered, body):
    message = Message(topic)
    message.set_body(body)
    result = producer().send_sync(message)
    if result.status != SendStatus.OK:
        raise RuntimeError(result)


def consume(topic, is_ordered, group):
    consumer = PushConsumer(group, orderly=is_ordered)
    # The default is one for each core, which the long jobs would use up.
    consumer.set_thread_count(20)
    consumer.subscribe(topic, lambda message: work(group, message.body.decode()))
    consumers.append(started(consumer))


def say(line):
    os.write(1, (json.dumps(line) + "\n").encode())


def work(group, body):
    say({"event": "got", "member": group, "key": body})
    time.sleep(int(body.split(":")[1]) / 1000)


for line in sys.stdin:
    number, command, topic, kind, last = line.split()
    try:
        {"send": send, "consume": consume}[command](topic, kind == "ordered", last)
        say({"id": number})
    except Exception as error:
        say({"id": number, "error": repr(error)})
# The run has ended: do not spend time on closing.
os._exit(0)
