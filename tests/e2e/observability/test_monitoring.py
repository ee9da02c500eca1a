"""Probes, metrics and the log stay usable whatever clients do, and a refused start says why."""

import contextlib
import http.client
import pathlib
import socket
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.http_port import get, metrics
from support.log_lines import provoke
from support.startup import Manager
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.core]

MakeNode = Callable[..., harness.Node]


@pytest.fixture
def node(make_node: MakeNode) -> harness.Node:
    return make_node(http_port=harness.free_port(), cluster_enabled="no", busy_reply_threshold=50).start()


@pytest.fixture
def port(node: harness.Node) -> int:
    return int(node.directives["http_port"])


def test_protected_console_refuses_a_foreign_host(node: harness.Node, port: int) -> None:
    def status(path: str, host: str) -> int:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
            connection.request("GET", path, headers={"Host": f"{host}:{port}"})
            return connection.getresponse().status

    for path in ("/", "/cluster.json"):
        assert (status(path, "shop.example"), status(path, "localhost")) == (403, 200)
    assert status("/livez", "shop.example") == status("/metrics", "shop.example") == 200
    node.call("CONFIG", "SET", "protected-mode", "no")
    assert status("/", "shop.example") == 200


@pytest.mark.parametrize("sent", [b"", b"GET /liv", b"GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n",
                                  b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n",
                                  b"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 99\r\n\r\nx"],
                         ids=["silent", "partial", "keep-alive", "waiting", "upload"])
def test_probes_answer_beside_many_connections(node: harness.Node, port: int, sent: bytes) -> None:
    node.call("CLIENT", "PAUSE", 600_000, "ALL")
    with contextlib.ExitStack() as held:
        for _ in range(400):
            held.enter_context(socket.create_connection(("127.0.0.1", port), timeout=30)).sendall(sent)
        assert get(port, "/livez")[0] == get(port, "/readyz")[0] == 200


def test_any_error_code_leaves_metrics_valid(node: harness.Node, port: int) -> None:
    for code in (b"stock:low", b"stock:gone", b"a\xff", b"a\xfe", b'q"\\', ("ID" + "庫" * 30).encode(), b"LOW-STOCK"):
        with pytest.raises(resp.Error):
            node.call("EVAL", "return {err=ARGV[1]}", 0, code + b" text")
    counts = {labels[0][1]: count for labels, count in metrics(port)["redis_errors_total"].items()}
    assert counts.items() >= {"ERR": 6, "LOW-STOCK": 1}.items()


def test_each_series_appears_once(node: harness.Node, port: int) -> None:
    node.call("CONFIG", "SET", "latency-tracking-info-percentiles", "50 50")
    assert metrics(port)["redis_latency_percentiles_usec"]


def test_a_scrape_counts_as_no_error(port: int) -> None:
    assert metrics(port).get("redis_errors_total") == metrics(port).get("redis_errors_total")


def test_metrics_are_served_during_a_busy_script(node: harness.Node, port: int) -> None:
    node.call("SET", "key", "value")
    node.call("CONFIG", "SET", "busy-reply-threshold", 20)
    with node.client() as client:
        client.send("EVAL", "while true do end", 1, "key")
        with pytest.raises(resp.Error, match="BUSY"):
            poll_until(lambda: node.call("GET", "key") is None, 30)
        status, _, text = get(port, "/metrics")
        assert status == 200 and 'redis_db_keys{db="db0"} 1\n' in text
        assert get(port, "/livez")[0] == 200
        node.call("SCRIPT", "KILL")


@pytest.mark.parametrize("level, lines", [("notice", 21), ("verbose", 50)])
def test_repeated_messages_are_folded(node: harness.Node, level: str, lines: int) -> None:
    node.call("CONFIG", "SET", "loglevel", level)
    for _ in range(50):
        provoke(node)
    assert node.terminate() == 0
    assert node.log_text().count("protocol error from") == lines
    assert ("repeated 30 more times" in node.log_text()) == (level == "notice")


@pytest.mark.parametrize("cause", ["port", "maxmemory", "logfile", "dbfilename"])
def test_a_refusal_reaches_stderr_and_systemd(make_node: MakeNode, tmp_path: pathlib.Path, cause: str) -> None:
    manager = Manager(f"@skein-refusal-{harness.free_port()}")
    with manager.socket, socket.create_server(("127.0.0.1", 0)) as taken:
        wrong: dict[str, Any] = {"port": taken.getsockname()[1], "maxmemory": "plenty", "logfile": "missing/log",
                                 "dbfilename": "damaged.rdb"}
        node = make_node(**{"logfile": tmp_path / "log", "supervised": "systemd", "cluster_enabled": "no",
                            cause: wrong[cause]})
        (node.folder / "damaged.rdb").write_bytes(b"REDIS0009damaged")
        node.environment["NOTIFY_SOCKET"] = manager.name
        assert node.launch().wait() == 2
        assert str(wrong[cause]) in node.log_text()
        manager.until("STATUS=Refused to start: " + " ".join(harness.messages(node.log_text())))
