"""A password goes only to a server whose certificate is for the right name."""

import json
import pathlib
import shutil
import subprocess
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, object_store
from support.admin_tool import admin
from support.tls_site import Site
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
CERTIFICATES = {"other": "DNS:other.example", "named": "DNS:localhost", "numbered": "IP:127.0.0.1",
                "second": "DNS:second.example", "pods": "DNS:*.kv-nodes.shop.svc.cluster.local"}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    site = Site(tmp_path_factory.mktemp("site"))
    for name, alternative_names in CERTIFICATES.items():
        site.issue(name, alternative_names=alternative_names)
    return site


@pytest.fixture
def make(make_node: Make, site: Site) -> Make:
    """make(certificate, **directives) gives a node with a plain and a TLS port that is not yet started."""
    return lambda name, **more: make_node(**site.directives(
        harness.free_port(), tls_cert_file=site.path(name + ".crt"), tls_key_file=site.path(name + ".key"), **more))


def secure(node: harness.Node, host: str = "localhost") -> str:
    return "%s:%d" % (host, node.directives["tls_port"])


def got_a_password(node: harness.Node) -> bool:
    return "cmdstat_auth" in node.info("commandstats")


@pytest.mark.parametrize("certificate, host", [("other", "localhost"), ("other", "127.0.0.1"),
                                               ("named", "127.0.0.1"), ("numbered", "localhost")])
def test_the_tool_verifies_the_address_that_it_was_given(make: Make, site: Site, certificate: str, host: str) -> None:
    node = make(certificate, cluster_enabled="no").start()
    words, name = ["status", secure(node, host), *site.words()], CERTIFICATES[certificate].split(":")[1]
    refusal = admin(*words, password="secret", code=1)
    assert name in refusal and "not for " + host in refusal and "--tls-name NAME" in refusal
    admin(*words, "--tls-name", "third.example", password="secret", code=1)
    assert not got_a_password(node)
    for options in ("--tls-name", name), ("--tls-name", "*"), ("--sni", name):
        admin(*words, *options, password="secret")
    assert got_a_password(node)


def test_the_source_of_an_import_is_verified_by_its_own_options(make: Make, site: Site) -> None:
    source, target = clusters.start([make("other", cluster_enabled="no"), make("named", cluster_enabled="no")])
    words = ["import", secure(source), secure(target), "--dry-run", *site.words(), "--tls-name", "other.example",
             *(word.replace("--", "--source-", 1) if word.startswith("--") else word for word in site.words()),
             "--source-pass", "secret"]
    assert "--source-tls-name NAME" in admin(*words, code=1)
    assert not got_a_password(source)
    admin(*words, "--source-tls-name", "other.example")


def test_the_tool_verifies_the_members_that_it_discovers(make: Make, site: Site) -> None:
    entry, sharing, numbered, named, stranger = clusters.form([
        make("named"), make("named"), make("numbered"), make("second", cluster_announce_hostname="second.example"),
        make("other")])
    await_that(lambda: b"second.example" in entry.call("CLUSTER", "NODES"))
    words = ["status", secure(entry), *site.words()]
    assert "other.example" in admin(*words, password="secret", code=1)
    assert list(map(got_a_password, (entry, sharing, numbered, named, stranger))) == [True] * 4 + [False]
    admin(*words, "--tls-name", "other.example", password="secret")


@pytest.mark.parametrize("mounted", ["pods", "other"])
def test_the_jobs_of_the_chart_accept_only_the_names_of_their_release(make: Make, site: Site, tmp_path: pathlib.Path,
                                                                      monkeypatch: pytest.MonkeyPatch,
                                                                      mounted: str) -> None:
    node = make("pods", cluster_bootstrap="yes").start()
    for folder in ("tls", "secret"):
        (tmp_path / folder).mkdir()
    for name, original in {"tls.crt": mounted + ".crt", "tls.key": mounted + ".key", "ca.crt": "ca.crt"}.items():
        shutil.copy(site.path(original), tmp_path / "tls" / name)
    for name in "secret/password", "namespace", "token":
        (tmp_path / name).write_text("word")
    # The controller asks the outdated pod at its IP address whether it may be restarted.
    stateful_set = {"metadata": {"name": "kv", "resourceVersion": "1", "annotations": {"skein/checksum": "sum"}},
                    "spec": {"replicas": 1, "updateStrategy": {"type": "OnDelete"}},
                    "status": {"updateRevision": "new"}}
    pods = {"items": [{"metadata": {"name": "kv-0"},
                       "status": {"podIP": "127.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]}}]}

    def answer(exchange: object_store.Exchange) -> None:
        exchange.reply(200, json.dumps(pods if "/pods" in exchange.path else stateful_set).encode())

    state = tmp_path / "state"
    with object_store.serving(answer, object_store.self_signed(tmp_path, "IP:127.0.0.1")) as port:
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(port))
        words = ["kubernetes", "roll", "--account", tmp_path, "--files", tmp_path, "--folder", tmp_path, "--watch=sum",
                 "--domain=nodes.invalid", "--set=kv=1", "--selector=a", "--port", node.directives["tls_port"]]
        with subprocess.Popen([harness.admin_binary(), *map(str, words)]) as controller:
            try:
                await_that(lambda: got_a_password(node) or "is not trusted" in state.read_text(), state.read_text)
            finally:
                controller.kill()
    assert got_a_password(node) == (mounted == "pods")


def test_skein_chaos_verifies_the_name(make: Make, site: Site, tmp_path: pathlib.Path,
                                       monkeypatch: pytest.MonkeyPatch) -> None:
    node = make("other", cluster_bootstrap="yes").start()
    monkeypatch.setenv("REDISCLI_AUTH", "secret")
    words = [harness.ROOT / "tests" / "chaos" / "run", "--cluster", secure(node), *site.words()]
    done = harness.run(words, cwd=tmp_path, check=False)
    assert done.returncode == 2 and "--tls-name" in done.stdout and not got_a_password(node)
    harness.run([*words, "--tls-name", "other.example"], cwd=tmp_path, check=False)
    assert got_a_password(node)


@pytest.mark.parametrize("host, certificate, accepted", [
    ("localhost", "other", False), ("localhost", "named", True), ("localhost", "second", True),
    ("127.0.0.1", "other", False), ("127.0.0.1", "numbered", True), ("127.0.0.1", "second", True)])
def test_replicaof_and_migrate_verify_the_host(make: Make, host: str, certificate: str, accepted: bool) -> None:
    server, node = clusters.start([make(certificate, cluster_enabled="no"), make(
        "second", cluster_enabled="no", tls_replication="yes", tls_cluster="yes", masteruser="link", masterauth="pw")])
    server.call("ACL", "SETUSER", "link", "on", ">pw", "+@all", "~*")
    address = host, server.directives["tls_port"]
    node.call("SET", "key", "value")
    with node.client() as client:
        (reply,) = client.pipeline([("MIGRATE", *address, "key", 0, 10_000, "AUTH2", "link", "pw")])
    assert isinstance(reply, resp.Error) != accepted, reply
    node.call("REPLICAOF", *address)
    expected = "'master_link_status': 'up'" if accepted else "not for " + host
    await_that(lambda: expected in str(node.info("replication")), node.log_text)
    assert got_a_password(server) == accepted
    if not accepted and host == "127.0.0.1":
        node.call("CONFIG", "SET", *node.info("replication")["flow0_error"].split("or set ")[1].split()[:2])
        await_that(lambda: node.info("replication")["master_link_status"] == "up")
