"""https-port and http-plain-logins."""

import base64
import contextlib
import http.client
import os
import pathlib
import socket
import ssl
from collections.abc import Callable
from typing import Any

import pytest

from conftest import skein_only
from support import doctor, harness, http_port
from support.startup import base, check_both
from support.tls_site import Site
from support.waits import poll_until

pytestmark = skein_only
Make = Callable[..., harness.Node]
PATIENCE = 30
# The console needs a login, while the test's own RESP commands do not.
USERS = (["default", "-info"], ["viewer", "on", ">secret", "+@all"])


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    return Site(tmp_path_factory.mktemp("site"))


@pytest.fixture
def make(make_node: Make, site: Site) -> Make:
    def start(**more: Any) -> harness.Node:
        return make_node(**{"cluster_bootstrap": "yes", "http_port": harness.free_port(),
                            "https_port": harness.free_port(), **site.directives(harness.free_port()), **more}).start()
    return start


def require_login(node: harness.Node) -> None:
    for rules in USERS:
        node.call("ACL", "SETUSER", *rules)


def get(node: harness.Node, path: str, site: Site | None = None, password: str = "") -> tuple[int, str, bool]:
    """The status, the body, and whether a password is asked for. With `site`, over HTTPS."""
    connection = http.client.HTTPConnection("127.0.0.1", node.directives["http_port"], timeout=PATIENCE)
    if site:
        connection.sock = connect(node, site.context(None))
    login = {"Authorization": b"Basic " + base64.b64encode(b"viewer:" + password.encode())} if password else {}
    with contextlib.closing(connection):
        connection.request("GET", path, headers=login)
        response = connection.getresponse()
        return response.status, response.read().decode(), "WWW-Authenticate" in response.headers


def dial(node: harness.Node, port: str = "https_port") -> socket.socket:
    return socket.create_connection(("127.0.0.1", node.directives[port]), PATIENCE)


def connect(node: harness.Node, context: ssl.SSLContext) -> ssl.SSLSocket:
    return context.wrap_socket(dial(node), suppress_ragged_eofs=False)


@pytest.mark.core
def test_every_route_is_served_without_a_client_certificate(make: Make, site: Site) -> None:
    node = make()
    node.await_state("ok")
    for path in ("/livez", "/readyz", "/primary", "/", "/missing"):
        assert get(node, path, site) == get(node, path)
    assert "\nredis_up 1\n" in get(node, "/metrics", site)[1]
    assert node.node_id() in get(node, "/cluster.json", site)[1]
    with connect(node, site.context(None)):
        assert node.terminate() == 0


def test_https_alone_needs_no_authority(make: Make, site: Site) -> None:
    assert get(make(http_port=0, tls_port=0, tls_ca_cert_file=""), "/livez", site)[0] == 200


@pytest.mark.core
@doctor.remedy("plain-http-logins", "CONFIG SET http-plain-logins no")
def test_the_doctor_warns_until_plain_logins_are_off(make: Make, site: Site) -> None:
    node = make()
    doctor.write_keys(node)
    assert doctor.findings(node, "plain-http-logins") == []
    require_login(node)
    assert get(node, "/cluster.json")[::2] == (401, True) and get(node, "/cluster.json", password="secret")[0] == 200
    doctor.follow(node, "plain-http-logins")
    doctor.await_findings(node, "plain-http-logins", count=0)
    for path in ("/", "/cluster.json", "/nodes/%s.json" % node.node_id()):
        for password in ("", "secret", "wrong"):
            status, text, asks = get(node, path, password=password)
            assert (status, asks) == (403, False) and "https:// on port %d" % node.directives["https_port"] in text
        assert get(node, path, site, "secret")[0] == 200
    assert node.call("ACL", "LOG") == [], "a password was checked"
    assert get(node, "/cluster.json", site, "wrong")[::2] == (401, True)
    assert [get(node, path)[0] for path in ("/livez", "/readyz", "/primary", "/metrics")] == [200] * 4
    doctor.expect_keys(node)


def test_plain_logins_off_without_https(make: Make) -> None:
    node = make(https_port=0, http_plain_logins="no")
    assert get(node, "/")[0] == 200
    require_login(node)
    assert "set https-port" in get(node, "/", password="secret")[1]


@pytest.mark.parametrize("more", [{"http_port": 0}, {"https_port": 0, "tls_port": 0}])
def test_no_warning_without_plain_http_or_without_tls(make: Make, more: dict[str, int]) -> None:
    node = make(**more)
    require_login(node)
    assert doctor.findings(node, "plain-http-logins") == []


@pytest.mark.slow
def test_https_and_the_expiry_metric_follow_the_tls_settings(make: Make, site: Site) -> None:
    site.issue("renewed")
    node = make(tls_cert_file=site.path("renewed.crt"), tls_key_file=site.path("renewed.key"),
                tls_auto_reload_interval=1)

    def expiry() -> int:
        with connect(node, site.context(None)) as connection:
            return ssl.cert_time_to_seconds(str((connection.getpeercert() or {})["notAfter"]))

    before = expiry()
    site.issue("renewed", days=1)
    poll_until(lambda: expiry() < before, PATIENCE)
    assert http_port.metrics(node.directives["http_port"])["skein_tls_certificate_expiry_timestamp_seconds"] == {
        (("directive", "tls-cert-file"),): expiry()}
    node.call("CONFIG", "SET", "tls-protocols", "TLSv1.2", "tls-ciphers", "ECDHE-RSA-AES128-GCM-SHA256")
    with connect(node, site.context(None)) as connection:
        assert connection.cipher() == ("ECDHE-RSA-AES128-GCM-SHA256", "TLSv1.2", 128)


@pytest.mark.parametrize("version", ["TLSv1.2", "TLSv1.3"])
def test_an_https_session_does_not_replace_a_client_certificate(make: Make, site: Site, version: str) -> None:
    node, context = make(tls_protocols=version), site.context(None)
    with connect(node, context) as first:
        first.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert first.recv(4096)
        with context.wrap_socket(dial(node), session=first.session) as again:
            assert again.session_reused
        with pytest.raises((ssl.SSLError, ConnectionError)), context.wrap_socket(
                dial(node, "tls_port"), session=first.session, suppress_ragged_eofs=False) as client:
            client.sendall(b"PING\r\n")
            client.recv(4096)


@pytest.mark.slow
def test_large_requests_and_unread_responses_arrive_whole(make: Make, site: Site) -> None:
    node, count = make(), 300
    with connect(node, site.context(None)) as connection:
        connection.sendall(b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n" + bytes(1000000)
                           + b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n" * count
                           + b"GET /livez HTTP/1.0\r\n\r\n")
        for _ in range(count // 2):  # Others are served while this client's buffers fill.
            assert get(node, "/metrics")[0] == 200
        received = connection.makefile("rb").read()
    assert received.startswith(b"HTTP/1.1 405") and received.endswith(b"\r\n\r\nok\n")
    assert received.count(b"\nredis_up 1\n") == count


def test_idle_and_mistaken_clients_are_limited_and_released(make: Make, site: Site) -> None:
    node = make()

    def descriptors() -> int:
        return len(os.listdir("/proc/%s/fd" % pid))

    pid = node.info("server")["process_id"]
    before = descriptors()
    with contextlib.ExitStack() as stack:
        for opening in (b"", b"\x16\x03\x01", b"GET / HTTP/1.0\r\n\r\n") * 100:
            stack.enter_context(dial(node)).sendall(opening)
        assert get(node, "/livez", site)[0] == get(node, "/livez")[0] == 200
        assert descriptors() < before + 256
    poll_until(lambda: descriptors() <= before, 20)
    assert "TLS handshake on https-port failed" in node.log_text()


def test_mistakes_in_the_configuration_are_named(tmp_path: pathlib.Path) -> None:
    port = str(harness.free_port())
    words = [*base(tmp_path), "--https-port", port]
    check_both(words, tmp_path, "https-port", "tls-cert-file")
    for other in ("--port", "--tls-port", "--http-port", "--cluster-port"):
        check_both([*words, other, port], tmp_path, "https-port", "choose another")
