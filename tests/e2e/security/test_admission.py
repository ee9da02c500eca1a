"""Without a cluster-secret, a node joins only with an administrator's password or invitation."""

import os
import pathlib
from collections.abc import Callable, Sequence
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, harness
from support.cluster_tool import redis_cli
from support.logins import accepts, log_in_as
from support.replicas import linked
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., harness.Node]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
PASSWORD = "the-administrator"
APPLICATION = ("app", "on", ">the-application", "~*", "&*", "+@all", "-@dangerous", "+cluster")


@pytest.fixture
def make(make_node: Factory) -> Factory:
    def with_password(password: str = PASSWORD, **directives: Any) -> harness.Node:
        node = make_node(**({"requirepass": password, "masterauth": password} if password else {}), **directives)
        log_in_as(node, "default", password)
        return node

    return with_password


@pytest.fixture
def site(tmp_path: pathlib.Path) -> Site:
    return Site(tmp_path / "site")


def with_tls(site: Site, certificate: str = "node") -> dict[str, Any]:
    return dict(site.directives(harness.free_port(), tls_cert_file=site.path(certificate + ".crt"), tls_cluster="yes",
                                tls_key_file=site.path(certificate + ".key"), cluster_shared_state="yes"))


def seed(node: harness.Node) -> str:
    return "127.0.0.1:%d" % (node.port + 10000)


def send_meet(node: harness.Node, other: harness.Node) -> None:
    node.call("CLUSTER", "MEET", "127.0.0.1", other.port)


def knows(node: harness.Node, other: harness.Node) -> bool:
    return other.node_id() in node.call("CLUSTER", "NODES").decode()


def await_logged(node: harness.Node, reason: str, attempt: Callable[[], object] = lambda: None) -> None:
    """The attempt is repeated, because a handshake can time out on a busy machine."""
    def logged() -> bool:
        attempt()
        return ": %s" % reason in node.log_text()

    await_that(logged, node.log_text)


def await_links(nodes: Sequence[harness.Node]) -> None:
    await_that(lambda: all(len(node.call("CLUSTER", "LINKS")) == 2 * (len(nodes) - 1) for node in nodes),
               lambda: "\n".join(node.log_text()[-2000:] for node in nodes))
    clusters.await_whole(nodes)


def await_sharing(nodes: Sequence[harness.Node]) -> None:
    await_that(lambda: all(b"state:active" in node.call("CLUSTER", "SHARED-STATE", "STATUS") for node in nodes))


def set_password(node: harness.Node, password: str) -> None:
    node.call("CONFIG", "SET", "requirepass", password)
    log_in_as(node, "default", password)


@pytest.mark.parametrize("password", ["", "the-application"])
def test_a_node_without_the_password_is_refused_until_it_has_it(make: Factory, password: str) -> None:
    member, = clusters.form([make()])
    member.call("ACL", "SETUSER", *APPLICATION)
    other = make(password).start()
    await_logged(other, "not-admitted", lambda: send_meet(other, member))
    await_logged(member, "peer-not-admitted", lambda: send_meet(other, member))
    assert not knows(member, other) and not knows(other, member)
    assert "same requirepass" in str(other.call("CLUSTER", "EVENTS"))

    set_password(other, PASSWORD)
    clusters.introduce(other, [member])
    await_links([member, other])


def test_an_applications_certificate_is_refused(make: Factory, site: Site) -> None:
    member, = clusters.form([make(**with_tls(site))])
    await_sharing([member])
    other = make("", cluster_seeds=seed(member), **with_tls(site, "client")).start()
    await_logged(member, "peer-not-admitted")
    assert not knows(member, other) and not knows(other, member)
    assert b"nopass" in other.call("ACL", "LIST")[0]


def test_only_an_administrator_invites(make: Factory) -> None:
    member, second = clusters.form([make(), make()])
    member.call("ACL", "SETUSER", *APPLICATION)
    other = make("").start()
    with member.client() as application:
        application.call("AUTH", "app", "the-application")
        await_logged(member, "peer-not-admitted", lambda: application.call("CLUSTER", "MEET", "127.0.0.1", other.port))
    assert not knows(member, other) and not knows(other, member)

    clusters.introduce(member, [other])
    await_links([member, second, other])


def test_nodes_with_different_passwords_join_if_both_invite(make: Factory) -> None:
    member, second = clusters.form([make(), make()])
    other = make("another").start()
    await_logged(other, "peer-not-admitted", lambda: send_meet(member, other))
    assert not knows(other, member)
    clusters.introduce(other, [member])
    await_links([member, second, other])


def test_a_seed_without_the_password_is_not_joined(make: Factory) -> None:
    other, = clusters.form([make("")])
    new = make(cluster_seeds=seed(other)).start()
    await_logged(new, "peer-not-admitted")
    assert not knows(new, other) and not knows(other, new)


def test_the_password_of_any_enabled_administrator_admits(make: Factory) -> None:
    member, = clusters.form([make()])
    member.call("ACL", "SETUSER", "operator", "off", ">operator", "+cluster", "+config")
    member.call("ACL", "SETUSER", "deleted", "on", ">operator", "~*", "&*", "+@all")
    member.call("ACL", "DELUSER", "deleted")
    other = make("operator", cluster_seeds=seed(member)).start()
    await_logged(member, "peer-not-admitted")
    member.call("ACL", "SETUSER", "operator", "on")
    await_links([member, other])


@pytest.mark.slow
def test_redis_cli_creates_and_grows_a_cluster(make: Factory) -> None:
    nodes = clusters.start(make() for _ in range(4))
    addresses = ["127.0.0.1:%d" % node.port for node in nodes]
    redis_cli("create", *addresses[:3], "-a", PASSWORD, "--cluster-yes")
    clusters.await_whole(nodes[:3])
    redis_cli("add-node", addresses[3], addresses[0], "-a", PASSWORD)
    await_links(nodes)


@pytest.mark.slow
def test_members_stay_together_whatever_their_passwords_are(make: Factory) -> None:
    nodes = clusters.form([make("") for _ in range(3)])
    for node in nodes:
        node.call("CLUSTER", "SAVECONFIG")
    for number, node in enumerate(nodes):
        set_password(node, "password-%d" % number)
    # The links that were opened without a proof are replaced.
    await_that(lambda: any("secret-withdrawn" in node.cluster_info()["cluster_bus_closes"] for node in nodes))
    await_links(nodes)
    for node in nodes:
        node.kill()
    for number, node in enumerate(nodes):
        node.directives["requirepass"] = "password-%d" % number
        node.start()
    await_links(nodes)


@pytest.mark.slow
def test_a_shared_password_changes_while_one_node_is_down_and_one_is_wiped(make: Factory, site: Site) -> None:
    first = make(**with_tls(site))
    _, down, wiped = nodes = [first, *(make(cluster_seeds=seed(first), **with_tls(site)) for _ in range(2))]
    clusters.start(nodes)
    first.take_all_slots()
    await_links(nodes)
    await_that(lambda: all(b"voters:3" in node.call("CLUSTER", "SHARED-STATE", "STATUS") for node in nodes))
    down.terminate()
    for password in ("second", "third"):
        set_password(first, password)
    for node in nodes:
        log_in_as(node, "default", "third")
    down.start()
    await_links(nodes)

    former_id = wiped.node_id()
    wiped.kill()
    first.call("CLUSTER", "FORGET", former_id)
    outdated = make("second", cluster_seeds=seed(first), **with_tls(site)).start()
    await_logged(outdated, "not-admitted")
    assert not knows(first, outdated)
    send_meet(first, outdated)
    await_that(lambda: accepts(outdated, "default", "third"), outdated.log_text)
    log_in_as(outdated, "default", "third")
    replacement = make("third", port=wiped.port, cluster_seeds=seed(first), **with_tls(site)).start()
    await_links([first, down, outdated, replacement])


@pytest.mark.slow
@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_a_rolling_upgrade_closes_the_cluster_and_can_be_undone(make: Factory, site: Site, tls: bool) -> None:
    def make_release(binary: str | None, password: str = PASSWORD, certificate: str = "node") -> harness.Node:
        return make(password, binary=binary, appendonly="yes", **(with_tls(site, certificate) if tls else {}))

    def restart(node: harness.Node, binary: str | None) -> None:
        node.terminate()
        node.binary = str(binary)
        node.start()

    def await_data() -> None:
        await_links(nodes)
        await_that(lambda: sum(map(linked, nodes)) == 1 and sum(node.call("DBSIZE") for node in nodes) == 2)

    nodes = clusters.form([make_release(PREVIOUS) for _ in range(3)], "PP0")
    nodes[0].call("SET", "b", "value")
    for node in reversed(nodes):
        restart(node, harness.BINARY)
        await_data()

    for binary, reason in ((PREVIOUS, "peer-has-no-key"), (harness.BINARY, "peer-not-admitted")):
        other = make_release(binary, "", "client").start()
        await_logged(nodes[1], reason, lambda: send_meet(other, nodes[1]))
        assert not knows(nodes[1], other)
        other.kill()

    replica, = filter(linked, nodes)
    restart(replica, PREVIOUS)
    await_that(lambda: "send CLUSTER MEET with its address to this node" in nodes[1].log_text())
    send_meet(nodes[1], replica)
    await_data()
    for node in nodes:
        if node is not replica:
            restart(node, PREVIOUS)
            await_data()
