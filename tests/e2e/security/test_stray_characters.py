"""Characters that an editor has added to a secret stay part of it. Every reader names them without showing it."""

import pathlib
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.admin_tool import admin, at
from support.logins import accepts

pytestmark = skein_only
Factory = Callable[..., harness.Node]
NO_BREAK = "an invisible character (U+00A0)"
SPACE = "a leading or trailing space"
# A file, the password that it sets, and the cause in the warning.
FILES = [("sesame\n", "sesame", ""), ("\ufeffsesame\r\n", "sesame", ""),
         ("sesame\n\n", "sesame\n", "a line break"), ("sesame\r\n\r\n", "sesame\r\n", "a line break"),
         ("sesame \n", "sesame ", SPACE), (" sesame\n", " sesame", SPACE),
         ("sesame\u00a0\n", "sesame\u00a0", NO_BREAK), ("sesame\u200b\n", "sesame\u200b", "U+200B")]


def check_config(folder: pathlib.Path, text: str, *flags: Any) -> tuple[int, str]:
    (folder / "skein.conf").write_text(text, encoding="utf-8")
    done = harness.run([harness.BINARY, folder / "skein.conf", "--dir", folder, *flags, "--check-config"], check=False)
    assert "sesame" not in done.stdout
    return done.returncode, done.stdout


def test_skein_admin_keeps_them_and_warns(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    for file, password, cause in FILES:
        ruled = "\ufeff>" + file[1:] if file.startswith("\ufeff") else ">" + file
        for said in (admin("config", at(node), "set", "masterauth", "-x", answer=file),
                     admin("acl", at(node), "setuser", "app", "on", "resetpass", "-x", answer=ruled)):
            assert (cause in said if cause else "warning" not in said) and "sesame" not in said, (file, said)
        assert node.call("CONFIG", "GET", "masterauth")[1] == password.encode() and accepts(node, "app", password)
        # The same file removes the password again, as a rotation requires.
        admin("acl", at(node), "setuser", "app", "-x", answer=ruled.replace(">", "<"))
        assert not accepts(node, "app", password)
    assert "UTF-16" in admin("config", at(node), "set", "masterauth", "-x", answer="s\0e\0", code=2)


def test_a_failed_login_names_them(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("CONFIG", "SET", "requirepass", "sesame")
    admin("config", at(node), "get", "hz", password="\ufeffsesame\r")
    for password, cause in (("sesame ", SPACE), ("sesame\u00a0", NO_BREAK)):
        said = admin("config", at(node), "get", "hz", password=password, code=1)
        assert "WRONGPASS" in said and cause in said and "sesame" not in said


def test_a_login_tries_one_spelling(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("ACL", "SETUSER", "plain", "on", ">sesame", "+@all")
    node.call("ACL", "SETUSER", "marked", "on", ">sesame\r", "+@all")
    # The variable is read like a file, at the first attempt. The option is sent as it is.
    admin("config", at(node), "get", "hz", "--user=plain", password="sesame\r\n")
    admin("config", at(node), "get", "hz", "--user=marked", "--pass=sesame\r")
    assert node.call("ACL", "LOG") == []
    assert "a line break (U+000D)" in admin("config", at(node), "get", "hz", "--user=plain", "--pass=sesame\r", code=1)


def test_latin_1_keeps_its_bytes(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no")
    file, lines = node.folder / "skein.conf", b"# caf\xe9\nmasterauth sesam\xe9\n"
    file.write_bytes(lines)
    words = node.command()
    node.command = lambda: [words[0], str(file), *words[1:]]
    node.start()
    assert node.call("CONFIG", "GET", "masterauth")[1] == b"sesam\xe9"
    assert "masterauth contains a byte that is not UTF-8" in node.log_text()
    assert node.call("CONFIG", "REWRITE") == b"OK" and file.read_bytes().startswith(lines)


def test_the_node_warns_of_them_in_directives_and_the_secret_file(make_node: Factory, tmp_path: pathlib.Path) -> None:
    (tmp_path / "secret").write_text("\ufeff open-sesame-0123456789 \r\n\r\n", encoding="utf-8")
    code, said = check_config(tmp_path, "requirepass sesame\r\ncluster-secret-file secret\n")
    assert code == 0 and "part of it" not in said
    (tmp_path / "secret").write_text("open-sesame-0123456789\u00a0\n", encoding="utf-8")
    for text, subject in (("requirepass sesame\u00a0", "requirepass contains " + NO_BREAK),
                          ('masterauth "sesame "', "masterauth contains " + SPACE),
                          ("user app on >sesame\u00a0 ~*", "a password contains " + NO_BREAK),
                          ("cluster-secret-file secret", "cluster-secret-file contains " + NO_BREAK)):
        code, said = check_config(tmp_path, text)
        assert code == 0 and subject in said, said

    node = make_node(cluster_enabled="no").start()
    node.call("CONFIG", "SET", "requirepass", "sesame\n")  # as redis-cli -x sends it
    assert "requirepass contains a line break" in node.log_text() and "sesame" not in node.log_text()


@pytest.mark.parametrize("line", ["requirepass\u00a0sesame", "maxmemory 1gb\u00a0", "\u00a0",
                                  "cluster-secret open-sesame-0123456\u00a0", "user app on\u00a0>sesame"])
def test_an_invalid_directive_names_a_no_break_space(tmp_path: pathlib.Path, line: str) -> None:
    code, said = check_config(tmp_path, line + "\n")
    assert code != 0 and NO_BREAK in said, said


def test_an_acl_file_names_a_no_break_space(make_node: Factory, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "users.acl"
    file.write_text("")
    node = make_node(cluster_enabled="no", aclfile=str(file)).start()
    for line in ("user\u00a0app on >sesame", "user app on\u00a0>sesame", "user app +@all\u00a0>sesame",
                 "user app\u00a0>sesame +no-such-command", "\u00a0user app on >sesame"):
        file.write_text("# users\n%s\n" % line, encoding="utf-8")
        with pytest.raises(resp.Error) as raised:
            node.call("ACL", "LOAD")
        said = str(raised.value)
        assert "users.acl:2" in said and NO_BREAK in said and "sesame" not in said
        file.write_text(line.replace("\u00a0", " ").replace("+no-such-command", ""))
        assert node.call("ACL", "LOAD") == b"OK"

    # Earlier releases have loaded these lines, so they stay valid.
    file.write_text("user app on >sesame\u00a0\nuser other on ~a\u00a0+get\n", encoding="utf-8")
    assert node.call("ACL", "LOAD") == b"OK" and accepts(node, "app", "sesame\u00a0")
    log = node.log_text()
    assert "users.acl:1: a password contains " + NO_BREAK in log and "sesame" not in log
    assert "users.acl:2: a name or rule contains " + NO_BREAK in log
