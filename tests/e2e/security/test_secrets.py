"""Credentials appear neither in the slow log, nor in MONITOR, nor in the process list."""

import pathlib
from collections.abc import Callable

import pytest

import sanitizers
from support import harness

pytestmark = pytest.mark.core
MakeNode = Callable[..., harness.Node]
SECRET = "plum-tree-41"


def test_commands_are_shown_without_credentials(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", slowlog_log_slower_than=0).start()
    migrate = f"MIGRATE 127.0.0.1 {node.port} missing 0 100"
    lines = ["AUTH ?", "AUTH ? ?", "AUTH ? ? ?", "HELLO 2 auth ? ? SETNAME me", "HELLO 2 AUTH ?",
             f"{migrate} AUTH ? COPY", f"{migrate} AUTH ? AUTH2 ? ?", f"{migrate} AUTH2 ?",
             f"{migrate} AUTH ? KEYS auth key", "CONFIG SET masterauth ? hz 10", "CONFIG SET requirepas ?",
             "CONFIG SET hz masterauth ?", "CONFIG SET cluster-secret ? ?"]
    with node.client() as client, node.client() as monitor:
        monitor.call("MONITOR")
        for line in lines:
            command = line.replace("?", SECRET).split()
            for batch in ([command], [["MULTI"], command, ["EXEC"]]):
                client.call("SLOWLOG", "RESET")
                client.pipeline(batch)
                logged = [b" ".join(entry[3]).decode() for entry in client.call("SLOWLOG", "GET")]
                assert line.replace("?", "(redacted)") in logged and SECRET not in str(logged)
        client.pipeline([("HELLO", 2, "SETNAME", "auth", "AUTH", "default", SECRET), ("ECHO", "finished")])
        shown = ""
        while "finished" not in shown:
            shown += monitor.reply().decode()
    assert "(redacted)" in shown and SECRET not in shown + node.log_text()


@pytest.mark.skipif(sanitizers.EMULATED, reason="the process list shows the arguments of qemu")
def test_the_process_list_shows_no_credentials(make_node: MakeNode) -> None:
    node = make_node(cluster_secret=[SECRET * 3, SECRET * 4], hz=17, **{f"masterauth={SECRET}": []}).start()
    shown = pathlib.Path(f"/proc/{node.process.pid}/cmdline").read_text(encoding="utf-8").replace("\0", " ")
    assert SECRET not in shown and "--hz 17 --masterauth=*" in shown
    assert node.call("CONFIG", "GET", "masterauth")[1].decode() == SECRET


def test_a_refused_option_does_not_repeat_the_password() -> None:
    refused = harness.run([harness.BINARY, "--check-config", f"--requirepass {SECRET}"], check=False)
    assert refused.returncode == 2 and "requirepass" in refused.stdout and SECRET not in refused.stdout
