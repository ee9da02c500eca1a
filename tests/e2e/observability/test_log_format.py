"""log-format and log-timestamp-format."""

import datetime
import json
import re
import shlex
import time

import pytest

from conftest import skein_only
from support import harness
from support.waits import await_that

pytestmark = skein_only

ZONE = datetime.timezone(-datetime.timedelta(hours=3, minutes=30))
SECONDS = {
    "legacy": lambda text: datetime.datetime.strptime(text, "%d %b %Y %H:%M:%S.%f").replace(tzinfo=ZONE).timestamp(),
    "iso8601": lambda text: datetime.datetime.fromisoformat(text).timestamp(),
    "milliseconds": lambda text: int(text) / 1000}


def logfmt(line):
    return dict(word.split("=", 1) for word in shlex.split(line))


@pytest.mark.parametrize("timestamp", SECONDS)
@pytest.mark.parametrize("layout, parse", [("json", json.loads), ("logfmt", logfmt)])
def test_every_line_has_the_fields_of_valkey(make_node, layout, parse, timestamp):
    node = make_node(name='a "b\\', cluster_enabled="no", log_format=layout, log_timestamp_format=timestamp)
    node.environment["TZ"] = "NST+3:30"
    began = time.time()
    assert node.start().terminate() == 0
    entries = [parse(line) for line in node.log_text().splitlines()]
    for entry in entries:
        assert list(entry) == ["pid", "role", "timestamp", "level", "message"]
        assert (int(entry["pid"]), entry["role"]) == (node.process.pid, "primary")
        assert began - 1 < SECONDS[timestamp](entry["timestamp"]) < time.time() + 1
    assert any(str(node.folder) in entry["message"] for entry in entries)
    assert (entries[-1]["level"], entries[-1]["message"]) == ("notice", "stopped")


def test_config_set_changes_the_format_and_the_role_follows_the_node(make_node):
    node = make_node(cluster_enabled="no").start()

    def next_line():
        node.call("CONFIG", "SET", "lookahead", 1)
        return [line for line in node.log_text().splitlines() if "lookahead" in line][-1]

    assert re.match(r"I\d{8} ", next_line())
    node.call("CONFIG", "SET", "log-timestamp-format", "milliseconds", "loglevel", "verbose")
    assert re.match(r"I \d{13} \d+ \w+\.cc:\d+\] CONFIG SET", next_line())
    node.call("CONFIG", "SET", "log-format", "json")
    assert json.loads(next_line())["role"] == "primary"
    node.call("REPLICAOF", "127.0.0.1", harness.free_port())
    await_that(lambda: json.loads(next_line())["role"] == "replica")


def test_a_message_with_any_bytes_stays_one_line_of_json(make_node):
    node = make_node(name="new\nline \udcff", cluster_enabled="no", log_format="json")
    assert node.start().terminate() == 0
    assert any("new\nline \ufffd" in json.loads(line)["message"] for line in node.log.read_bytes().splitlines())
