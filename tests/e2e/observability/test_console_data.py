"""The console's keys, values, memory, hot keys and clients, in a real browser."""

import json
import urllib.parse
from collections.abc import Callable
from typing import Any

import pytest

from conftest import skein_only
from support import harness, proxies
from support.browser import NEEDS_CHROMIUM, VIEWER, Page
from support.waits import await_that, happens_within

pytestmark = [skein_only, pytest.mark.slow, *NEEDS_CHROMIUM]
Make = Callable[..., harness.Node]
MARKUP = "<img src=x onerror=document.title='changed'>"


@pytest.fixture
def make_node(make_node: Make) -> Make:
    return lambda name=None, **directives: make_node(name, http_port=harness.free_port(), **directives)


@pytest.fixture
def alone(make_node: Make) -> harness.Node:
    return make_node(cluster_enabled="no").start()


def listed(page: Page) -> list[str]:
    page.await_that(lambda: "on this page" in page.text())
    return page.texts("section[data-key=Keys] .link")


def search(page: Page, pattern: str) -> list[str]:
    listed(page)
    page.enter("pattern", pattern)
    return listed(page)


def value_after(page: Page, label: str) -> list[str]:
    """Presses the button, and returns the cells of the value."""
    page.press(label)
    page.await_that(lambda: page.can_press("Reload"))
    assert page.texts("[data-key=Value] .trouble") == []
    return page.texts(".value code")


def pages_of(page: Page, label: str, more: str = "Next page") -> list[list[str]]:
    pages = [value_after(page, label)]
    while page.can_press(more):
        pages.append(value_after(page, more))
    return pages


def test_every_type_is_shown_as_text(alone: harness.Node, chromium: Any) -> None:
    cases = [(("SET", MARKUP, MARKUP.encode() + b"\xff\0\xc3\xbc"), [MARKUP + r"\xff\x00ü"]),
             (("HSET", "h", MARKUP, "v"), [MARKUP, "v"]), (("RPUSH", "l", MARKUP), ["0", MARKUP]),
             (("SADD", "s", MARKUP), [MARKUP]), (("ZADD", "z", 1.5, MARKUP), ["0", MARKUP, "1.5"]),
             (("XADD", "x", "1-1", "f", MARKUP), ["1-1", "f", MARKUP]),
             (("JSON.SET", "j", "$", '{"n":9007199254740993}'), ['{\n  "n": 9007199254740993\n}'])]
    for command, _ in cases:
        alone.call(*command)
    alone.call("BF.RESERVE", "b", 0.01, 1234)
    page = Page(chromium, alone, view="keys")
    assert len(listed(page)) == 8
    for command, cells in cases:
        assert value_after(page, command[1]) == cells
    assert value_after(page, "b")[:2] == ["Capacity", "1234"]
    assert page.texts("main img") == [] and page.complaints() == []
    page.choose("type", "JSON")
    assert listed(page) == ["j"]
    page.choose("db", "database 1")
    assert listed(page) == []


def test_large_values_are_paged(alone: harness.Node, chromium: Any) -> None:
    items = ["item%03d" % i + "." * 70 for i in range(230)]
    with alone.client() as client:
        client.pipeline([command for item in items for command in (
            ("HSET", "h", item, 1), ("RPUSH", "l", item), ("SADD", "s", item), ("ZADD", "z", 1, item),
            ("XADD", "x", "*", "f", item))])
    text, long = "€ " * 5000 + "€" * 6000, " ".join(map(str, range(8000)))
    alone.call("SET", "text", text)
    alone.call("SADD", "long", long)
    alone.call("JSON.SET", "j", "$", json.dumps({'a"\\ü': items, "padding": {"text": "x" * 100_000}}))
    page = Page(chromium, alone, view="keys")
    listed(page)
    value_after(page, "j")
    for label in ("array", *"hlszx"):
        pages = pages_of(page, label)
        assert len(pages) > 1 and {cell.strip('"') for cells in pages for cell in cells if "item" in cell} == set(items)
    assert value_after(page, "Back") == pages[-2]
    for key, more, whole in ("text", "Next page", text), ("long", "Next part", long):
        parts = [cells[0] for cells in pages_of(page, key, more)]
        assert len(parts) == 3 and "".join(parts) == whole


def test_a_search_covers_all_shards_or_says_so(make_cluster: Callable[..., list[harness.Node]], chromium: Any) -> None:
    nodes = make_cluster(2, cluster_node_timeout=60_000)
    keys = [["{%s}%d" % (tag, i) for i in range(120)] for tag in "ba"]
    for node, its in zip(nodes, keys):
        node.call("MSET", *(word for key in its for word in (key, key)))
    nodes[1].call("SET", b"{a}\xff\\", "binary")
    page = Page(chromium, nodes[0], view="keys")
    found = listed(page)
    assert len(found) == 100
    while page.can_press("More keys"):
        page.press("More keys")
        found += listed(page)
    binary = r"{a}\xff\\"
    assert set(found) == {*keys[0], *keys[1], binary}
    assert search(page, binary) == [binary] and value_after(page, binary) == ["binary"]
    assert search(page, "*}7") == ["{a}7", "{b}7"] and page.texts(".trouble") == []
    nodes[1].kill()
    page.enter("pattern", "*}7")
    page.await_that(lambda: page.texts(".trouble"))  # Until then, the page may show the previous result.
    assert listed(page) == ["{b}7"]
    assert page.texts(".trouble")[0].startswith("The result is incomplete without 127.0.0.1:%d" % nodes[1].port)


def test_long_values_keep_their_characters_and_their_type(alone: harness.Node, chromium: Any) -> None:
    japanese = "日本語のテキスト" * 3000
    alone.call("HSET", "h", "text", japanese)
    alone.call("JSON.SET", "j", "$", json.dumps("x" * 100_000))
    alone.call("SET", "s", b"\\xff \xff\x00")
    page = Page(chromium, alone, view="keys")
    listed(page)
    assert "".join(cells[1] for cells in pages_of(page, "h", "Next part")) == japanese
    assert "".join(cells[0] for cells in pages_of(page, "j", "Next part")) == json.dumps("x" * 100_000)
    assert value_after(page, "s") == [r"\xff \xff\x00"] and page.texts(".value .bytes") == [r"\xff\x00"]


def test_the_value_belongs_to_the_selected_database(alone: harness.Node, chromium: Any) -> None:
    with alone.client() as client:
        client.pipeline([("SET", "key", "zero"), ("SELECT", 1), ("SET", "key", "one")])
        page = Page(chromium, alone, view="keys")
        assert value_after(page, "key") == ["zero"]
        page.choose("db", "database 1")
        page.await_that(lambda: page.texts(".value code") == ["one"])
        page.choose("db", "database 2")
        page.await_that(lambda: "does not exist in database 2" in page.text() and not page.texts(".value code"))
        page.click("Hot keys")
        page.press("Measure for 5 seconds")
        page.await_that(lambda: client.call("GET", "key") and page.table("By traffic"))
    assert value_after(page, "key") == ["one"] and page.texts("[name=db] option:checked") == ["database 1"]


def test_a_link_to_a_missing_database_shows_no_value(alone: harness.Node, chromium: Any) -> None:
    alone.call("SET", "key", "zero")
    page = Page(chromium, alone, view="keys?db=99&key=key")
    page.await_that(lambda: "has no database 99" in page.text() or page.texts(".value code"))
    assert not page.texts(".value code")
    assert value_after(page, "key") == ["zero"]


def test_results_show_their_age_and_are_read_again_on_return(alone: harness.Node, chromium: Any) -> None:
    alone.call("SET", "first", "old")
    page = Page(chromium, alone, view="clients")
    page.await_that(lambda: " s ago" in str(page.texts(".age")))
    page.click("Keys")
    assert listed(page) == ["first"] and value_after(page, "first") == ["old"]
    page.await_that(lambda: all(text.startswith("Read ") for text in page.texts(".age")))
    with alone.client() as client:
        client.pipeline([("CLIENT", "SETNAME", "newcomer"), ("MSET", "first", "new", "second", 2)])
        page.click("Clients")
        page.await_that(lambda: "newcomer" in page.text())
    page.click("Keys")
    page.await_that(lambda: listed(page) == ["first", "second"] and page.texts(".value code") == ["new"])


def test_a_prefix_is_found_and_the_address_keeps_the_view(alone: harness.Node, chromium: Any) -> None:
    with alone.client() as client:
        client.pipeline([("SELECT", 3), ("MSET", "user:1", 1, "user:10", 10, b"user:\xff&\\", "odd", "other", 0)])
    page = Page(chromium, alone, view="keys")
    listed(page)
    page.choose("db", "database 3")
    assert search(page, "user:1") == ["user:1"]
    page.press("More keys")
    assert listed(page) == ["user:10"]
    found = search(page, "user:")
    assert len(found) == 3 and value_after(page, r"user:\xff&\\") == ["odd"]
    page.driver.refresh()
    assert listed(page) == found and page.find("[name=pattern]").get_property("value") == "user:"
    page.await_that(lambda: page.texts(".value code") == ["odd"])


def test_paging_continues_across_a_failover(make_groups: Callable[..., Any], chromium: Any) -> None:
    (primary, (replica,)), (entry, _), _ = make_groups((1, 0, 0))
    keys = {"{b}%d" % i for i in range(450)}
    with primary.client() as client:
        assert client.pipeline([("MSET", *(word for key in keys for word in (key, 1))), ("WAIT", 1, 0)])[1] == 1
    page = Page(chromium, entry, view="keys")
    found = listed(page)
    primary.kill()
    page.await_that(lambda: page.driver.execute_script(
        "return (await import('./cluster.js')).latestCluster().nodes.some((one) => one.id === arguments[0]"
        " && one.slot_count > 0 && one.says?.cluster_ok)", replica.node_id()))
    while page.can_press("More keys"):
        page.press("More keys")
        found += listed(page)
    assert sorted(found) == sorted(keys) and page.texts(".trouble") == []


def test_a_key_that_is_being_migrated_is_listed_and_opened(make_cluster: Callable[..., list[harness.Node]],
                                                           chromium: Any) -> None:
    source, target = make_cluster(2, cluster_node_timeout=60_000)
    source.call("MSET", "{b}moved", "there", "{b}waiting", "here")
    proxies.begin_key_by_key(source, target, source.call("CLUSTER", "KEYSLOT", "b"))
    await_that(lambda: proxies.move_keys(source, target, "{b}moved") is None)
    page = Page(chromium, source, view="keys")
    assert listed(page) == ["{b}moved", "{b}waiting"] and [row[1] for row in page.table("Keys")] == 2 * ["string"]
    assert value_after(page, "{b}waiting") == ["here"] and value_after(page, "{b}moved") == ["there"]
    assert str(target.port) in page.texts(".facts")[0] and search(page, "{b}moved") == ["{b}moved"]


def test_a_whole_database_is_browsed(make_cluster: Callable[..., list[harness.Node]], chromium: Any) -> None:
    entry, owner = make_cluster(2, cluster_node_timeout=60_000)
    await_that(lambda: entry.call("CLUSTER", "DATABASE", 1, "WHOLE"))  # It is refused until all links are up.

    def write() -> bool:
        with owner.client() as client:
            return client.call("SELECT", 0x8001) == client.call("SET", "b", "value")

    owner.await_condition(write, "has no whole database")
    page = Page(chromium, entry, view="keys")
    page.await_that(lambda: "database 1" in page.texts("option"))
    page.choose("db", "database 1")
    assert listed(page) == ["b"] and value_after(page, "b") == ["value"]


def test_a_user_sees_only_what_it_may(alone: harness.Node, chromium: Any) -> None:
    alone.call("MSET", "app:1", "mine", "secret", "theirs")
    alone.call("ACL", "SETUSER", *VIEWER, "+@read", "~app:*")
    alone.call("ACL", "SETUSER", "default", "-info")
    page = Page(chromium, alone, "viewer:pw", view="keys")
    assert listed(page) == ["app:1"] and value_after(page, "app:1") == ["mine"]
    assert page.texts(".from")[0].endswith("user viewer")
    page.click("Clients")
    page.await_that(lambda: "has no permissions for the 'CLIENT LIST' command" in page.text())


def test_no_tab_shows_the_data_of_another_user(alone: harness.Node, chromium: Any) -> None:
    alone.call("ACL", "SETUSER", *VIEWER, "+@read", "+hotkeys", "+slowlog|get", "~app:*")
    alone.call("ACL", "SETUSER", "default", "-info")
    alone.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
    alone.call("HOTKEYS", "START", "METRICS", 2, "CPU", "NET")
    with alone.client() as client:
        client.call("CLIENT", "SETNAME", "billing")
        address = "127.0.0.1:%d" % client.socket.getsockname()[1]
        client.call("MSET", "app:1", "mine", "secret:card:1", "4111-1111")
    alone.call("CONFIG", "SET", "slowlog-log-slower-than", -1)
    page = Page(chromium, alone, "viewer:pw")

    def expect(shown: str) -> None:
        page.await_that(lambda: shown in page.text())
        assert not [word for word in ("secret:", "4111-1111", "billing", address) if word in page.driver.page_source]

    expect("MSET")
    page.find(".is-node a").click()
    page.await_that(lambda: page.texts("h1"))
    expect("MSET")
    page.click("Memory")
    expect("app:1")
    page.click("Hot keys")
    page.press("Measure for 5 seconds")
    expect("app:1")


@pytest.mark.parametrize("ending", ["deleted", "disabled", "logs out"])
def test_nothing_remains_of_a_login_that_has_ended(alone: harness.Node, chromium: Any, ending: str) -> None:
    alone.call("MSET", "secret:1", "classified", "app:1", "mine")
    alone.call("ACL", "SETUSER", "first", "on", ">pw", "+@all", "~*")
    alone.call("ACL", "SETUSER", *VIEWER, "+@read", "~app:*")
    alone.call("ACL", "SETUSER", "default", "-info")
    with alone.client() as client:
        client.call("CLIENT", "SETNAME", "billing")
        page = Page(chromium, alone, "first:pw", view="clients")
        page.await_that(lambda: "billing" in page.text())
    page.click("Keys")
    assert "secret:1" in listed(page) and value_after(page, "secret:1") == ["classified"]

    def remains() -> list[str]:
        return [word for word in ("secret:1", "classified", "billing")
                if word in page.driver.page_source + urllib.parse.unquote(page.driver.current_url)]

    if ending == "logs out":
        page.press("Log out")
    else:
        alone.call("ACL", *(["DELUSER", "first"] if ending == "deleted" else ["SETUSER", "first", "off"]))
    page.await_that(lambda: page.texts(".login .trouble"))
    assert remains() == []
    # A page that went on polling would send a request every second.
    requests = "return performance.getEntriesByType('resource').filter((one) => one.name.endsWith('.json')).length"
    assert not happens_within(lambda: page.driver.execute_script(requests) > 1, 2)
    page.driver.refresh()
    page.log_in("viewer:pw")
    assert listed(page) == ["app:1"] and remains() == []
    page.click("Clients")
    page.await_that(lambda: "has no permissions" in page.text())
    assert remains() == []


def test_memory_by_prefix_and_the_largest_keys(alone: harness.Node, chromium: Any) -> None:
    alone.call("MSET", *(word for i in range(1200) for word in ("user[]:%s:%d" % ("ab"[i % 3 == 0], i), i)))
    alone.call("SET", "video:1", "x" * 1_000_000)
    page = Page(chromium, alone, view="memory")
    page.await_that(lambda: "The scan has ended. It found 1,201 keys" in page.text())
    assert [row[:2] for row in page.table("Memory by prefix")] == [["video:", "1"], ["user[]:", "1,200"]]
    assert page.table("Largest keys")[0][:2] == ["video:1", "string"]
    page.press("user[]:")
    page.await_that(lambda: "The scan has ended. It found 1,200 keys" in page.text())
    assert [row[:2] for row in page.table("Memory by prefix")] == [["user[]:a:", "800"], ["user[]:b:", "400"]]


def test_hot_keys_and_clients(alone: harness.Node, chromium: Any) -> None:
    with alone.client() as client:
        client.call("CLIENT", "SETNAME", "<b>shop")
        page = Page(chromium, alone, view="hot")
        page.press("Measure for 5 seconds")
        page.await_that(lambda: client.pipeline([("SET", "hot", "x" * 999), ("GET", "cold")])
                        and page.table("By traffic"))
        assert [row[0] for row in page.table("By traffic")] == ["hot", "cold"]
        page.await_that(lambda: client.call("HOTKEYS", "GET")[0][:2] == [b"tracking-active", 0])
        page.click("Clients")
        page.await_that(lambda: "on 1 of 1 node" in page.text())
        page.enter("clientFilter", "shop")
        assert [row[1:4] for row in page.table("Connections")] == [["<b>shop", "default", "hotkeys|get"]]
        assert page.table("Sources")[0][:4] == ["127.0.0.1", "default", "", "1"]
    assert page.complaints() == []
