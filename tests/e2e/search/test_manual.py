"""The examples and tables of docs/search.md agree with a node."""

import re
import struct
import sys
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import harness

pytestmark = skein_only
PAGE = (harness.ROOT / "docs" / "search.md").read_text(encoding="utf-8")


@pytest.fixture
def server(make_node: Callable[..., harness.Node]) -> harness.Node:
    return make_node(cluster_enabled="no").start()


def rows_of(head: str) -> list[list[str]]:
    lines = PAGE[PAGE.index(head):].split("\n\n")[0].splitlines()[2:]
    assert lines
    return [[cell.strip().replace("\\|", "|") for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in lines]


def quoted(cell: str) -> list[str]:
    return re.findall("`(.*?)`", cell)


def test_L46_the_examples_print_what_the_page_shows(server: harness.Node) -> None:
    blocks = iter(re.findall(r"(?ms)^```(\w+)\n(.*?)^```", PAGE))
    for kind, text in blocks:
        if kind == "python":
            assert text.count("Redis(") == text.count("Redis(port=6379)") == 1
            program = text.replace("6379", str(server.port))
            assert harness.run([sys.executable, "-c", program]).stdout == next(blocks)[1]
            continue
        commands = "".join(re.findall(r"(?m)^> (.*\n)", text))
        printed = harness.run(["redis-cli", "--no-raw", "-p", str(server.port)], stdin=None, input=commands).stdout
        # redis-cli adds the duration of a slow command.
        assert re.sub(r"(?m)^\([\d.]+s\)\n", "", printed) == re.sub(r"(?m)^> .*\n", "", text)

    options = ("NOCONTENT", "PARAMS", 2, "q", struct.pack("<3f", 0.4, 0.8, 0), "DIALECT", 2)
    for queries, _, products in rows_of("| query | meaning | products |"):
        for query in quoted(queries):
            keys = sorted(server.call("FT.SEARCH", "products", query, *options)[1:])
            assert ", ".join(key.decode().removeprefix("product:") for key in keys) == products, query


def test_what_the_page_calls_unsupported_is_refused_by_name(server: harness.Node) -> None:
    server.call("FT.CREATE", "old", "SCHEMA", "f", "TEXT")
    forms = {"commands": "%s old *", "options of an index": "FT.CREATE new %s SCHEMA f TEXT",
             "options of a query": "FT.SEARCH old * %s", "GEOSHAPE": "FT.CREATE new SCHEMA f %s",
             "PHONETIC": "FT.CREATE new SCHEMA f TEXT %s dm:en", "SVS-VAMANA": "FT.CREATE new SCHEMA f VECTOR %s 0"}
    for kind, features in rows_of("| kind | not supported |"):
        for feature in quoted(features):
            with pytest.raises(resp.Error, match="(?i)" + feature.split()[-1]) as refusal:
                server.call(*(forms[feature if kind == "fields" else kind] % feature).split())
            assert "support" in str(refusal.value)
