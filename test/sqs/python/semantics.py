"""What boto3 sees where SQS and POP differ. Its argument is a prefix for the names of its queues."""
import os
import sys
import time
import unittest

import boto3

PREFIX = sys.argv.pop()
LIMIT_SECONDS = 120
sqs = boto3.client("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def until(look):
    """Nothing tells a client that a timeout has passed, so it asks again."""
    end = time.monotonic() + LIMIT_SECONDS
    while not (found := look()):
        if time.monotonic() > end:
            raise TimeoutError
        time.sleep(0.1)
    return found


class Queue:
    def __init__(self, name, **attributes):
        self.key = {"MessageGroupId": "customer"} if name.endswith(".fifo") else {}
        if self.key:
            attributes |= {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        url = sqs.create_queue(QueueName=f"{PREFIX}-{name}", Attributes=attributes)["QueueUrl"]
        self.at = {"QueueUrl": url}

    def send(self, body, **more):
        return sqs.send_message(**self.at, MessageBody=body, **self.key, **more)["MessageId"]

    def receive(self, **more):
        return sqs.receive_message(**self.at, AttributeNames=["All"], **more).get("Messages", [])

    def next(self, **more):
        return until(lambda: self.receive(WaitTimeSeconds=5, **more))[0]

    def delete(self, message):
        sqs.delete_message(**self.at, ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message, seconds):
        handle = message["ReceiptHandle"]
        sqs.change_message_visibility(**self.at, ReceiptHandle=handle, VisibilityTimeout=seconds)

    def attributes(self):
        return sqs.get_queue_attributes(**self.at, AttributeNames=["All"])["Attributes"]

    def counts(self):
        found = self.attributes()
        kinds = ("", "NotVisible", "Delayed")
        return [int(found[f"ApproximateNumberOfMessages{kind}"]) for kind in kinds]

    def reaches(self, *counts):
        try:
            until(lambda: self.counts() == list(counts))
        except TimeoutError:
            raise AssertionError(f"{self.counts()} instead of {counts}") from None


class Semantics(unittest.TestCase):
    def test_a_job_that_outlasts_its_timeout_runs_once(self):
        for queue in (Queue("slow"), Queue("slow-ordered.fifo")):
            queue.send("job")
            message = queue.next(VisibilityTimeout=1)
            queue.reaches(1, 0, 0)
            if queue.key:
                with self.assertRaisesRegex(sqs.exceptions.ClientError, "has expired"):
                    queue.delete(message)
                queue.hide(message, 300)
            queue.delete(message)
            self.assertEqual(queue.receive(WaitTimeSeconds=1), [])
            queue.reaches(0, 0, 0)

    def test_the_first_handle_extends_and_deletes(self):
        for queue in (Queue("handle"), Queue("handle-ordered.fifo")):
            queue.send("job")
            message = queue.next(VisibilityTimeout=1)
            queue.reaches(1, 0, 0)
            for seconds in (300, 400, 500):
                queue.hide(message, seconds)
                self.assertEqual(queue.receive(), [])
            queue.reaches(0, 1, 0)
            queue.delete(message)
            queue.reaches(0, 0, 0)

    def test_an_old_handle_changes_the_visibility_until_the_delete(self):
        queue = Queue("old")
        queue.send("job")
        first = queue.next(VisibilityTimeout=0)
        second = queue.next(VisibilityTimeout=300)
        self.assertEqual(second["Attributes"]["ApproximateReceiveCount"], "2")
        time_name = "ApproximateFirstReceiveTimestamp"
        self.assertEqual(second["Attributes"][time_name], first["Attributes"][time_name])
        queue.hide(first, 0)
        queue.reaches(1, 0, 0)
        queue.delete(second)
        with self.assertRaisesRegex(sqs.exceptions.ClientError, r"\(InvalidParameterValue\)"):
            queue.hide(first, 0)

    def test_a_cold_queue_returns_all_messages(self):
        """The test's brokers count any message as old (accessMessageInMemoryMaxRatio=0)."""
        queue, other = Queue("cold"), Queue("busy")
        for number in range(5):
            queue.send(str(number))
        for _ in range(4):
            other.send("x" * 2**20)
        bodies = sorted(queue.next(VisibilityTimeout=300)["Body"] for _ in range(5))
        self.assertEqual(bodies, list("01234"))
        self.assertEqual(len(other.next()["Body"]), 2**20)

    def test_counts(self):
        queue = Queue("counted", VisibilityTimeout="300")
        for number in range(10):
            queue.send(str(number))
        queue.send("later", DelaySeconds=900)
        queue.reaches(10, 0, 1)
        taken = [queue.next() for _ in range(3)]
        queue.reaches(7, 3, 1)
        queue.hide(taken[0], 400)
        queue.hide(taken[1], 0)
        queue.reaches(8, 2, 1)
        sqs.purge_queue(**queue.at)
        queue.reaches(0, 0, 0)

    def test_a_fifo_queue_keeps_its_order_and_drops_duplicates(self):
        queue = Queue("ordered.fifo", VisibilityTimeout="300")
        ids = [queue.send(body) for body in "abcab"]
        self.assertEqual(ids[3:], ids[:2])
        for body in "abc":
            message = queue.next()
            self.assertEqual(message["Body"], body)
            queue.delete(message)
        queue.reaches(0, 0, 0)
        sqs.delete_queue(**queue.at)

    def test_a_message_that_always_fails_moves_to_another_queue(self):
        failed = Queue("failed")
        policy = '{"deadLetterTargetArn": "%s", "maxReceiveCount": 2}' % failed.attributes()["QueueArn"]
        queue = Queue("failing", RedrivePolicy=policy)
        queue.send("bad")
        for _ in range(2):
            queue.next(VisibilityTimeout=0)
        self.assertEqual(queue.receive(WaitTimeSeconds=2), [])
        self.assertEqual(failed.next()["Body"], "bad")


unittest.main()
