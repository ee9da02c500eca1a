"""docs/cluster-info.md lists the fields that nodes print."""

import re

import pytest

import cluster_info_reference as reference
from conftest import skein_only
from support import quorum, standbys, unsharded

pytestmark = [skein_only, pytest.mark.core]


def test_the_reference_is_current() -> None:
    assert reference.page() == reference.PAGE.read_text(encoding="utf-8"), "run ops/lib/cluster_info_reference.py"


def test_the_reference_has_exactly_the_printed_fields(make_node: quorum.MakeNode) -> None:
    nodes = [make_node(cluster_witness="yes").start(), make_node(cluster_bootstrap="yes").start(),
             *unsharded.form(make_node, 2)]
    (standby,) = standbys.site(make_node)
    standby.call("STANDBY", "SETROLE", 1, "standby", 1, "abc", 0, "")
    nodes.append(standby)
    typed = re.compile(r"(?<=^cluster_stats_messages_)(%s)(?=_(sent|received)$)" % "|".join(reference.message_types()))
    printed = {typed.sub("TYPE", name) for node in nodes for name in node.cluster_info()}
    assert printed == {name for section in reference.SECTIONS for names in section.fields for name in names.split()}
