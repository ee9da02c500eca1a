"""docs/commands.md lists the commands that the node has."""

import pytest

import command_reference
from conftest import skein_only
from support import harness

pytestmark = skein_only


@pytest.mark.core
def test_the_list_of_commands_is_current(single: harness.Node) -> None:
    generated = command_reference.page(single)
    assert "`HGET key field`" in generated and "`CLIENT TRACKING <ON \\| OFF> [REDIRECT client-id]" in generated
    assert generated == command_reference.PAGE.read_text(encoding="utf-8"), "run ops/lib/command_reference.py"
