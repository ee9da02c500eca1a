"""A folder in which SORT of a7601cc misplaced keys, in a base and in a log.

data/misplaced-key.tar.xz was written by that release, with two storage shards:
SET b mine, RPUSH a 1, SORT a STORE {a}x STORE b, BGREWRITEAOF, SORT {a}none STORE {a}x STORE b,
MULTI, SORT a STORE {a}x STORE b, SET {a}beside 1, EXEC, SET {a}after 1.
"""

import tarfile
from collections.abc import Callable

import pytest

from conftest import skein_only
from support import harness, runbooks
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.core]


def test_misplaced_key(make_sandbox: Callable[..., runbooks.Sandbox]) -> None:
    def check_data() -> None:
        assert sorted(sandbox.node.call("KEYS", "*")) == [b"a", b"b", b"{a}after", b"{a}beside"]
        assert sandbox.node.call("GET", "b") == b"mine"

    page = runbooks.Page("misplaced-key")
    sandbox = make_sandbox()
    with tarfile.open(harness.ROOT / "tests/e2e/data/misplaced-key.tar.xz") as archive:
        archive.extractall(sandbox.dir)
    page.run(sandbox, 3)
    page.finish()
    page.expect(sandbox, sandbox.node.log_text())
    check_data()
    poll_until(lambda: sandbox.node.info("persistence")["aof_rewrite_in_progress"] == "0", 60)
    sandbox.stop()
    assert "misplaced-key.md" not in sandbox.start().log_text()
    check_data()
