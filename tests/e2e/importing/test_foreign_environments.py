"""Files from Windows, pipes and old servers; proxies that need SNI; and containers."""

import concurrent.futures
import pathlib
import socket
import ssl
import subprocess

import pytest

from conftest import skein_only
from support import harness, tls_site
from support.admin_tool import Factory, admin, at
from support.import_sources import single
from support.imports import empty_target
from support.memory_use import memory_cgroup

pytestmark = skein_only


@pytest.mark.parametrize("text", ["secret\r\n", "\ufeffsecret\r\n", "\ufeffsecret"])
def test_a_password_file_from_windows(make_node: Factory, text: str) -> None:
    node = empty_target(make_node)
    words = ["config", at(node), "set", "requirepass", "-x"]
    for password in (text, "\u043f\u0430\u0440\u043e\u043b\u044c"):  # The second has no zero byte in UTF-16.
        wide = subprocess.run([harness.admin_binary(), *words], input=password.encode("utf-16"), capture_output=True,
                              check=False)
        assert wide.returncode == 2 and b"UTF-16" in wide.stderr
    admin(*words, answer=text)
    assert node.call("AUTH", "secret") == b"OK"
    admin("config", at(node), "get", "maxmemory", password=text.rstrip("\n"))


def test_the_output_of_redis_cli_is_restored(make_node: Factory, tmp_path: pathlib.Path) -> None:
    source, target, file = single(make_node, "7.0"), empty_target(make_node), tmp_path / "piped.rdb"
    source.call("SET", "k", 1)
    data = subprocess.run(["redis-cli", "-p", str(source.port), "--rdb", "-"], capture_output=True, check=True).stdout
    file.write_bytes(data + b"0")
    assert "continues after" in admin("restore", file, at(target), code=2)
    file.write_bytes(data)
    admin("restore", file, at(target))
    assert target.call("GET", "k") == b"1"


@pytest.mark.core
def test_relative_ttls_of_old_servers_lose_no_key(make_node: Factory) -> None:
    """A replica runs the same code, and may get a new TTL only after the old one has run out."""
    payload = b"\0\xc0\x05\n\0c/_f\x83/\xb3Q"
    commands = [line.split() for line in (b"MSET a 1 b 1", b"PEXPIREAT a 1000", b"PEXPIREAT b 1000", b"EXPIRE a 5000",
                                          b"SET b 2 XX PX 5000000")] + [[b"RESTORE", b"c", b"5000000", payload]]
    node = make_node(cluster_enabled="no", appendonly="yes")
    (node.folder / "appendonly.aof").write_bytes(b"".join(
        b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        for words in commands))
    node.start()
    assert [4800 < node.call("TTL", key) <= 5000 for key in "abc"] == [True] * 3


@pytest.mark.slow
@pytest.mark.parametrize("client", ["REPLICAOF", "MIGRATE", "skein-admin"])
@pytest.mark.parametrize("host, sent", [("localhost", "localhost"), ("127.0.0.1", None)])
def test_a_host_name_is_sent_as_sni(make_node: Factory, tmp_path: pathlib.Path, client: str, host: str,
                                    sent: str | None) -> None:
    site = tls_site.Site(tmp_path / "site")
    node = make_node(cluster_enabled="no",
                     **site.directives(harness.free_port(), tls_replication="yes", tls_cluster="yes")).start()
    node.call("SET", "k", 1)
    names: list[str | None] = []
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(site.path("node.crt"), site.path("node.key"))
    context.sni_callback = lambda _, name, __: names.append(name)  # type: ignore[assignment,unused-ignore]
    with concurrent.futures.ThreadPoolExecutor() as pool, socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        listener.settimeout(60)
        if client == "skein-admin":
            pool.submit(admin, "status", "%s:%d" % (host, port), "--tls", "--insecure", code=1)
        else:
            pool.submit(node.call, client, host, port, *(["k", 0, 20000] if client == "MIGRATE" else []))
        context.wrap_socket(listener.accept()[0], server_side=True).close()
    assert names == [sent]


@pytest.mark.extras
def test_the_memory_of_a_container_is_its_limit(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no")
    with memory_cgroup(1 << 30) as group:
        node.wrapper = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
        with node:
            assert int(node.info("memory")["total_system_memory"]) == 1 << 30
