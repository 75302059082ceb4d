"""Dramatiq creates the queue of its argument with its defaults, and prints the jobs that it runs."""
import os
import queue
import sys

import dramatiq
from dramatiq_sqs import SQSBroker

broker = SQSBroker(endpoint_url=os.environ["AWS_ENDPOINT_URL"], tags={"team": "shop"})
dramatiq.set_broker(broker)
done = queue.Queue()


@dramatiq.actor(queue_name=sys.argv[1])
def job(number):
    done.put(number)


for number in range(3):
    job.send(number)
dramatiq.Worker(broker, worker_threads=1).start()
for _ in range(3):
    print("job", done.get(timeout=120), flush=True)
# A clean stop would wait for the long poll.
os._exit(0)
