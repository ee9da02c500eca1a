"""Asks CLUSTER DOCTOR, runs its commands, and counts the keys that are left.

Every code and every command of the doctor needs a test marked with @remedy; test_runbooks.py checks that.
"""

import functools
import re
from collections.abc import Callable
from typing import Any

from support import harness
from support.waits import await_that, poll_until

PATIENCE = 60
KEYS = 100
READ_ONLY = re.compile(r"INFO|CLUSTER (DOCTOR|EVENTS|NODES|GETSLOTMIGRATIONS)")
Finding = dict[bytes, Any]
Test = Callable[..., None]

# (code, command) of what the current test has run, and of what it had run when it last counted the keys.
_applied: list[tuple[str, str]] = []
_counted: list[tuple[str, str]] = []


def remedy(code: str, *commands: str) -> Callable[[Test], Test]:
    """The test fails unless it applies this finding, with commands that start like these, and then counts the keys."""
    def decorate(test: Test) -> Test:
        @functools.wraps(test)
        def checked(*args: Any, **kwargs: Any) -> None:
            _applied.clear()
            _counted.clear()
            test(*args, **kwargs)
            for command in commands or ("",):
                assert any(its == code and words.startswith(command) for its, words in _counted), (code, command)

        return checked

    return decorate


def findings(node: harness.Node, code: str = "") -> list[Finding]:
    found = [dict(zip(entry[::2], entry[1::2])) for entry in node.call("CLUSTER", "DOCTOR")]
    return [finding for finding in found if code in ("", finding[b"code"].decode())]


def await_findings(node: harness.Node, code: str, count: int = 1, saying: str = "") -> list[Finding]:
    """Ignores findings that do not contain `saying`, and those that still wait for a node's answer."""
    found: list[Finding] = []

    def reported() -> bool:
        found[:] = [one for one in findings(node, code) if saying in str(one)]
        return len(found) == count and not any(b"has not answered" in one[b"fix"] for one in found)

    poll_until(reported, PATIENCE, lambda: findings(node))
    return found


def run(command: str) -> str:
    output = ""

    def known() -> bool:  # CLUSTER MEET takes a moment, and so does a restarted node's first report of its data.
        nonlocal output
        output = harness.run(command.split()).stdout.strip()
        return not output.startswith(("ERR Unknown node", "ERR TAKEOVER needs appendonly"))

    poll_until(known, PATIENCE, lambda: command)
    return output


def apply(finding: Finding, **placeholders: object) -> None:
    code = finding[b"code"].decode()
    _applied.append((code, ""))
    for line in finding[b"commands"]:
        command = line.decode()
        for name, value in {"NEW_HOST": "127.0.0.1", **placeholders}.items():
            command = command.replace(name, str(value))
        words, output = command.split(" ", 5)[5], run(command)
        accepted = r"(?![A-Z]{3,} )" if READ_ONLY.match(words) else r"OK$|(BUMPED |STILL )?\d+$|Background "
        assert re.match(accepted, output), (command, output)
        _applied.append((code, words))


def follow(node: harness.Node, code: str, **placeholders: object) -> None:
    """Waits for one finding with this code, and applies it."""
    apply(await_findings(node, code)[0], **placeholders)


def target(finding: Finding) -> int:
    """The port that its last command goes to."""
    assert finding[b"commands"], finding
    return int(finding[b"commands"][-1].split()[4])


def write_keys(primary: harness.Node, count: int = KEYS, prefix: str = "", tag: str = "b", replicas: int = 0) -> None:
    await_that(lambda: primary.call("DEL", "{%s}absent" % tag) == 0, lambda: findings(primary), PATIENCE)
    with primary.client(PATIENCE) as client:
        writes = [("SET", "{%s}counted:%s%d" % (tag, prefix, index), index) for index in range(count)]
        assert client.pipeline(writes) == [b"OK"] * count
        assert client.call("WAIT", replicas, 0) >= replicas


def expect_keys(primary: harness.Node, count: int = KEYS, tag: str = "b") -> None:
    """Once it accepts writes for `tag`, it has that many of the keys that write_keys has given that tag."""
    await_that(lambda: primary.call("DEL", "{%s}absent" % tag) == 0, lambda: findings(primary), PATIENCE)
    assert len(primary.call("KEYS", "{%s}counted:*" % tag)) == count
    _counted[:] = _applied
