"""Fixtures that run `ringledger dev`, which must be on the PATH. Copy them into your tests."""

import json
import shutil
import subprocess
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest


class Broker:
    def __init__(self, addresses):
        self.name_server = addresses["nameServer"]
        self.endpoint = addresses["endpoint"]
        self._control = urlsplit(addresses["controlUrl"])

    def advance_time(self, duration):
        """Takes a `timedelta`."""
        self._call("advance-time", ms=round(duration.total_seconds() * 1000))

    def wait_until_consumed(self, group, retries=None, timeout_ms=None):
        self._call("wait-until-consumed", group=group, retries=retries, timeoutMs=timeout_ms)

    def messages(self, topic, state=None):
        return self._call("messages", topic=topic, state=state)

    def reset(self):
        self._call("reset")

    def _call(self, name, **parameters):
        with closing(HTTPConnection(self._control.netloc)) as http:
            headers = {"Content-Type": "application/json"}
            http.request("POST", f"{self._control.path}/{name}", json.dumps(parameters), headers)
            response = http.getresponse()
            result = json.load(response)
        assert response.status == 200, result["error"]
        return result


@pytest.fixture(scope="session")
def shared_broker():
    # On Windows this finds ringledger.cmd.
    program = shutil.which("ringledger")
    assert program, "ringledger is not on the PATH"
    command = [program, "dev", "--port=0", "--json", "--stop-on-eof"]
    # The end of the block closes stdin, which stops the broker.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        line = process.stdout.readline()
        assert line, "the broker did not start; see its error on stderr"
        yield Broker(json.loads(line))


@pytest.fixture
def broker(shared_broker):
    shared_broker.reset()
    return shared_broker
