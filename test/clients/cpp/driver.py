"""The C++ remoting client with default settings, through Python's package `rocketmq`.

Reads `id command name=value ...` and writes JSON lines, as the Go driver does. Its producer and
its consumers share one client instance, and so one connection to each broker.
"""
import json
import os
import sys
import threading
import time

from rocketmq.client import Message, Producer, PushConsumer

RETRY_PAUSE_S = 0.05
GIVE_UP_S = 90

name_server = sys.argv[1]
starting = threading.Lock()
producers = []
# The library calls back into these objects, so they must not be collected.
consumers = []


def say(line):
    os.write(1, (json.dumps(line) + "\n").encode())


def started(client):
    client.set_namesrv_addr(name_server)
    client.start()
    return client


def join(topic, group, member, orderly="false"):
    def on_message(message):
        say({"event": "got", "member": member, "topic": topic, "key": message.body.decode()})

    consumer = PushConsumer(group, orderly=orderly == "true")
    consumer.subscribe(topic, on_message)
    with starting:
        consumers.append(started(consumer))


def produce(topic, prefix, count):
    with starting:
        if not producers:
            producers.append(started(Producer("producers")))
    for index in range(int(count)):
        key = f"{prefix}-{index}"
        send(topic, key)
        say({"event": "sent", "topic": topic, "key": key})


def send(topic, key):
    """A send that failed may still be in the log, so repeating it may store the message twice."""
    end = time.monotonic() + GIVE_UP_S
    message = Message(topic)
    message.set_body(key)
    while True:
        try:
            return producers[0].send_sync(message)
        except Exception:
            if time.monotonic() > end:
                raise
            time.sleep(RETRY_PAUSE_S)


def run(number, command, *words):
    try:
        {"join": join, "produce": produce}[command](**dict(word.split("=", 1) for word in words))
        say({"id": number})
    except Exception as error:
        say({"id": number, "error": repr(error)})


for text in sys.stdin:
    threading.Thread(target=run, args=text.split(), daemon=True).start()
os._exit(0)
