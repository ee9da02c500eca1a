"""Certificates that other nodes would reject do not replace working ones."""

import pathlib
import shutil
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.admin_tool import Factory, admin, at
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
FAULTS = {"serverAuth": "not valid for a TLS client", "clientAuth": "not valid for a TLS server",
          "foreign": "cannot be verified with this node's CAs"}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    own, other = Site(tmp_path_factory.mktemp("own")), Site(tmp_path_factory.mktemp("other"), authority="other")
    for usage in ("serverAuth", "clientAuth"):
        own.issue(usage, usage=usage)
    for suffix in (".crt", ".key"):
        shutil.copy(other.path("node" + suffix), own.path("foreign" + suffix))
    shutil.copy(other.path("ca.crt"), own.path("foreign-ca.crt"))
    (own.folder / "both.crt").write_text("".join((each.folder / "ca.crt").read_text() for each in (own, other)))
    return own


@pytest.fixture
def start(make_node: Factory, site: Site) -> Factory:
    return lambda **directives: make_node(**site.directives(harness.free_port(), **directives)).start()


def pair(site: Site, name: str, prefix: str = "tls") -> dict[str, str]:
    return {prefix + "_cert_file": site.path(name + ".crt"), prefix + "_key_file": site.path(name + ".key")}


def configure(node: harness.Node, **directives: str) -> None:
    node.call("CONFIG", "SET", *(word for key, value in directives.items() for word in (key.replace("_", "-"), value)))


def subject(node: harness.Node, site: Site) -> Any:
    with resp.Client(node.directives["tls_port"], context=site.context()) as client:
        return client.socket.getpeercert()["subject"][0][0][1]


@pytest.mark.parametrize("use", ["tls_cluster", "tls_replication"])
def test_config_set_refuses_them(start: Factory, site: Site, use: str) -> None:
    node = start(**{use: "yes"})
    for name, fault in FAULTS.items():
        with pytest.raises(resp.Error, match=fault):
            configure(node, **pair(site, name))
    with pytest.raises(resp.Error, match=FAULTS["foreign"]):
        configure(node, tls_ca_cert_file=site.path("foreign-ca.crt"))
    assert subject(node, site) == "node"


def test_the_automatic_reload_refuses_them(start: Factory, site: Site, tmp_path: pathlib.Path) -> None:
    files = {name: shutil.copy(path, tmp_path) for name, path in pair(site, "node").items()}
    node = start(tls_cluster="yes", tls_auto_reload_interval=1, **files)
    for name, path in pair(site, "serverAuth").items():
        shutil.copy(path, files[name])
    await_that(lambda: FAULTS["serverAuth"] in node.log_text() or subject(node, site) != "node")
    assert subject(node, site) == "node"


def test_the_bus_does_not_switch_to_one(start: Factory, site: Site) -> None:
    with pytest.raises(resp.Error, match=FAULTS["serverAuth"]):
        configure(start(**pair(site, "serverAuth")), tls_cluster="yes")


@pytest.mark.parametrize("name", FAULTS)
def test_a_node_starts_with_a_warning_and_can_renew(start: Factory, site: Site, name: str) -> None:
    node = start(tls_cluster="yes", **pair(site, name))
    assert FAULTS[name] in harness.run([*node.command(), "--check-config"], cwd=node.folder).stdout
    await_that(lambda: FAULTS[name] in node.log_text(), node.log_text)
    configure(node, **pair(site, name))


def test_working_changes_are_accepted(start: Factory, site: Site) -> None:
    node = start(tls_cluster="yes")
    configure(node, tls_ca_cert_file=site.path("both.crt"))
    configure(node, **pair(site, "foreign"))
    configure(node, tls_ca_cert_file=site.path("foreign-ca.crt"))
    configure(node, tls_ca_cert_file=site.path("ca.crt"), **pair(site, "node"))
    configure(node, **pair(site, "serverAuth"), **pair(site, "clientAuth", "tls_client"))
    assert "may reject" not in node.log_text()
    configure(start(), **pair(site, "foreign"))
    configure(start(tls_replication="yes", tls_auth_clients="no"), **pair(site, "serverAuth"))
    configure(start(tls_replication="yes", cluster_enabled="no"), **pair(site, "foreign"))


@pytest.mark.slow
def test_the_doctor_mentions_certificates(start: Factory, site: Site) -> None:
    nodes = [start(tls_cluster="yes", cluster_node_timeout=2000) for _ in range(3)]
    clusters.form(nodes)
    configure(nodes[2], tls_ca_cert_file=site.path("foreign-ca.crt"), **pair(site, "foreign"))
    await_that(lambda: b"master,fail " in nodes[0].call("CLUSTER", "NODES"))
    assert "rejected TLS certificates" in " ".join(admin("doctor", at(nodes[0]), code=1).split())


def test_the_ca_file_cannot_be_removed(start: Factory) -> None:
    node = start(tls_cluster="yes", tls_auth_clients="no")
    with pytest.raises(resp.Error, match="tls-ca-cert-file"):
        configure(node, tls_ca_cert_file="")
