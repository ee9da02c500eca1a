"""skein-admin acl helps an operator who has mistyped a command."""

from conftest import skein_only
from support.admin_tool import Factory, admin, at

pytestmark = skein_only


def test_a_password_without_its_prefix_is_not_shown(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    said = admin("acl", at(node), "setuser", "app", "-x", answer="sesame\n", code=2)
    assert "put > before a password" in said and "sesame" not in said


def test_deleting_a_user_that_does_not_exist_gives_a_warning(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("ACL", "SETUSER", "app")
    assert "not all of these users existed" in admin("acl", at(node), "deluser", "ap")
    assert "warning" not in admin("acl", at(node), "deluser", "app")
