"""No command touches a key outside the slot that it was routed for: alone, in a transaction or in a script."""

import random
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness

pytestmark = [skein_only, pytest.mark.core]
GUARD = "outside the slot that it was routed to"


@pytest.fixture
def node(make_node: Callable[..., harness.Node]) -> harness.Node:
    started = make_node(cluster_bootstrap="yes", appendonly="yes", storage_shards=4).start()
    started.await_state("ok")
    return started


def nested(client: resp.Client, words: list[str]) -> list[Any]:
    """The replies to a command in a transaction and in a script, where nothing blocks."""
    return [client.pipeline([["MULTI"], words, ["EXEC"]]),
            client.pipeline([["EVAL", "return redis.call(unpack(ARGV))", 1, "a", *words]])]


def test_sort_stays_in_its_slot(node: harness.Node) -> None:
    with node.client() as client:
        client.pipeline([["SET", "b", "mine"], ["RPUSH", "a", "{b}"]])
        for options, error in (("STORE {a}x STORE b", "same slot"), ("GET *{a} STORE {a}x", GUARD)):
            words = ["SORT", "a", "ALPHA", *options.split()]
            for reply in (client.pipeline([words]), *nested(client, words)):
                assert error in str(reply)
        assert client.call("SORT", "a", "BY", "store", "STORE", "b", "STORE", "{a}y") == 1
    node.kill()
    node.start().await_state("ok")
    assert sorted(node.call("KEYS", "*")) == [b"a", b"b", b"{a}y"]
    assert node.call("GET", "b") == b"mine"


def test_random_arguments_to_every_command_on_keys(node: harness.Node) -> None:
    dice = random.Random(1)
    vocabulary = ["a", "{a}x", "b", "1", "1", "2", "0", "STORE", "LEFT", "MIN", "STREAMS"]
    with node.client(timeout=60) as client:
        rows = [row for command in client.call("COMMAND") for row in (command, *command[9])]
        # MIGRATE would connect to its first argument, and channels are not keys.
        keyed = sorted(row[:2] for row in rows if row[8] and row[0] != b"migrate" and b"pubsub" not in row[2])
        assert len(keyed) > 150
        for name, arity in keyed * 10:
            words = name.decode().split("|")
            count = arity if arity > 0 else dice.randrange(4) - arity
            words += dice.choices(vocabulary, k=count - len(words))
            assert GUARD not in str(nested(client, words)), words
    node.kill()
    assert "misplaced-key.md" not in node.start().log_text()
