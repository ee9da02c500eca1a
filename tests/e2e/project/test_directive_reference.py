"""docs/directives.md lists the directives that the node has."""

import re

import pytest

import directive_reference
from conftest import skein_only
from support import harness

pytestmark = [skein_only, pytest.mark.core]


def test_the_reference_is_current() -> None:
    generated = directive_reference.page(harness.BINARY)
    assert generated == directive_reference.PAGE.read_text(encoding="utf-8"), "run ops/lib/directive_reference.py"


def test_the_reference_has_every_directive(single: harness.Node) -> None:
    listed = set(re.findall(r"(?:`|Alias: )([\w-]+)", directive_reference.page(harness.BINARY)))
    names = {name.decode() for name in single.call("CONFIG", "GET", "*")[::2]}
    # Directives without effect are listed only under their current names.
    current = {name.replace("slave", "replica").replace("_", "-").replace("deprecated", "insecure") for name in names}
    assert len(current) > 200 and not current - listed
