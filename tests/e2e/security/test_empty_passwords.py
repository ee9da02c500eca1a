"""A password file that is missing or empty must not become the empty password."""

import pytest

from conftest import skein_only
from support.admin_tool import Factory, admin, at
from support.logins import accepts

pytestmark = skein_only


@pytest.mark.parametrize("last, answer", [("-x", ">\n"), ("-x", "> \r\n\r\n"), ("-x", ">\ufeff\n"), (">", "")])
def test_an_empty_password_is_not_added(make_node: Factory, last: str, answer: str) -> None:
    node = make_node(cluster_enabled="no").start()
    said = admin("acl", at(node), "setuser", "app", "on", last, answer=answer, code=2)
    assert "the password is empty" in said and node.call("ACL", "USERS") == [b"default"]


def test_an_empty_password_is_removed_only_on_purpose(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("ACL", "SETUSER", "app", "on", ">", ">sesame")
    assert "the password is empty" in admin("acl", at(node), "setuser", "app", "-x", answer="<\n", code=2)
    admin("acl", at(node), "setuser", "app", "<")
    assert accepts(node, "app", "sesame") and not accepts(node, "app", "")
