"""A crash leaves the version and a stack trace in the log."""

import resource
import signal
from collections.abc import Callable

import pytest

import sanitizers
from conftest import skein_only
from support import harness

pytestmark = [skein_only, pytest.mark.core, pytest.mark.unsanitized]


@pytest.mark.parametrize("destination", ("stderr", "logfile", "rotated logfile"))
def test_crash_report(make_node: Callable[..., harness.Node], destination: str) -> None:
    node = make_node(cluster_enabled="no", logfile="" if destination == "stderr" else "skein.log").start()
    log = node.log if destination == "stderr" else node.folder / "skein.log"
    if destination == "rotated logfile":
        log.rename(node.folder / "skein.log.1")
    resource.prlimit(node.process.pid, resource.RLIMIT_CORE, (0, 0))
    node.expects_crash = True
    node.process.send_signal(signal.SIGABRT)
    assert node.wait() == -signal.SIGABRT
    text = log.read_text(encoding="utf-8")
    assert text.count("CRASH REPORT: " + harness.run([harness.BINARY, "--version"]).stdout.splitlines()[0]) == 1
    assert "SIGABRT in thread" in text and "#3 " in text and "END OF CRASH REPORT" in text
    # The symbolizer searches executable mappings, and qemu maps the program as data.
    assert "skein::node::" in text or sanitizers.EMULATED


@pytest.mark.parametrize("enabled", ("yes", "no"))
def test_a_report_is_optional_and_has_no_user_data(make_node: Callable[..., harness.Node], enabled: str) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("CONFIG", "SET", "crash-log-enabled", enabled)
    node.call("SET", "private-key", "private-value")
    resource.prlimit(node.process.pid, resource.RLIMIT_CORE, (0, 0))
    node.expects_crash = True
    node.process.send_signal(signal.SIGABRT)
    assert node.wait() == -signal.SIGABRT
    assert ("CRASH REPORT" in node.log_text()) == (enabled == "yes") and "private-" not in node.log_text()
