"""The node as a service: stock configuration files, in the background, under a service manager, in the system's log."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess

import pytest

import resp
from conftest import skein_only
from support import harness
from support.startup import Manager
from support.waits import poll_until

pytestmark = skein_only

STOCK = sorted((harness.ROOT / "tests" / "e2e" / "stock").glob("*.conf"))


class Service(harness.Node):
    """A node that runs by a configuration file written for Redis or Valkey; what a test cannot have as it stands
    there (port, folder, files) follows on the command line."""

    def __init__(self, folder, file, **directives):
        super().__init__(folder, **directives)
        self.file = file
        self.directives = {"port": self.port, "dir": str(self.folder), "logfile": str(self.folder / "service.log"),
                           "pidfile": str(self.folder / "service.pid"), **directives}

    def command(self):
        words = super().command()
        return [words[0], str(self.file), *words[1:]]

    def await_start(self):
        """Until it has data as well: it answers PING before."""
        super().await_start()
        poll_until(lambda: "ready to accept connections" in self.said(), 20, self.said)
        return self

    @property
    def pid_file(self):
        return self.folder / "service.pid"

    def said(self):
        path = self.folder / "service.log"
        return path.read_text(encoding="utf-8") if path.exists() else ""


@pytest.fixture
def make_service(tmp_path):
    made = []

    def make(file=STOCK[0], **directives):
        node = Service(tmp_path / ("service-%d" % len(made)), file, **directives)
        made.append(node)
        return node

    yield make
    for node in made:
        node.clean_up()
        with contextlib.suppress(OSError, ValueError):
            os.kill(int(node.pid_file.read_text(encoding="ascii")), signal.SIGKILL)


def gone(pid):
    """Whether a process that is not our child has ended."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    with contextlib.suppress(OSError):
        return pathlib.Path("/proc/%d/stat" % pid).read_text(encoding="ascii").rsplit(")", 1)[1].split()[0] == "Z"
    return True


@pytest.mark.parametrize("file", STOCK, ids=lambda path: path.stem)
def test_stock_files_start_as_they_are(make_service, file):
    node = make_service(file, daemonize="no").start()
    assert node.call("PING") == b"PONG"
    said = node.said()
    reasons = [line.rsplit("(", 1)[1] for line in said.splitlines() if "no effect: " in line]
    assert reasons and len(reasons) == len(set(reasons)), "each reason once"
    assert node.pid_file.read_text(encoding="ascii") == "%d\n" % node.process.pid
    assert node.terminate() == 0
    assert not node.pid_file.exists()


def test_a_pid_file_that_cannot_be_written_is_no_reason_not_to_start(make_service):
    node = make_service(pidfile="/nonexistent/node.pid", daemonize="no").start()
    assert node.call("PING") == b"PONG"
    assert "'pidfile /nonexistent/node.pid': No such file or directory" in node.said()


@pytest.mark.parametrize("line, word, says", [
    ("rdma-port 6380", ["--rdma-port", "0"], "RDMA"),
    ("gopher-enabled yes", ["--gopher-enabled", "no"], "Gopher")])
def test_the_last_word_counts_for_what_is_refused_too(tmp_path, line, word, says):
    file = tmp_path / "node.conf"
    file.write_text("hz 10\n%s\n" % line, encoding="utf-8")
    refused = harness.run([harness.BINARY, file, "--check-config"], check=False, cwd=tmp_path)
    assert refused.returncode == 2 and "%s:2: '%s'" % (file, line) in refused.stdout and says in refused.stdout
    harness.run([harness.BINARY, file, "--check-config", *word], cwd=tmp_path)


def test_daemonize(make_service):
    node = make_service(daemonize="yes")
    started = harness.run(node.command(), cwd=node.folder)
    assert started.stdout == ""
    with node.client() as client:  # at once: the command ends when the node serves
        assert client.call("PING") == b"PONG"
        info = resp.fields(client.call("INFO", "server"))
    pid = int(node.pid_file.read_text(encoding="ascii"))
    assert int(info["process_id"]) == pid
    assert os.getsid(pid) == pid, "a session of its own"
    assert {os.readlink("/proc/%d/fd/%d" % (pid, fd)) for fd in (0, 1)} == {"/dev/null"}
    os.kill(pid, signal.SIGTERM)
    poll_until(lambda: gone(pid), 20)
    assert not node.pid_file.exists()


@pytest.mark.slow
def test_a_daemon_returns_freed_memory_to_the_system(make_service):
    node = make_service(daemonize="yes", cluster_enabled="no")
    subprocess.run(node.command(), cwd=node.folder, env=os.environ | {"MALLOC_CONF": "dirty_decay_ms:1000"}, check=True,
                   timeout=60)
    if not node.info("memory")["mem_allocator"].startswith("jemalloc"):
        pytest.skip("sanitizers have their own allocator")
    statm = pathlib.Path("/proc", node.pid_file.read_text(encoding="ascii").strip(), "statm")

    def resident():
        return int(statm.read_text(encoding="ascii").split()[1])

    with node.client() as client:
        for batch in range(200):
            client.pipeline([["SET", "%d:%d" % (batch, key), "v" * 4000] for key in range(250)])
        full = resident()
        client.call("FLUSHALL")
    poll_until(lambda: resident() < full / 2, 60)


def test_daemonize_says_why_it_does_not_start(make_service):
    node = make_service(daemonize="yes")
    with socket.create_server(("127.0.0.1", node.port)):
        refused = harness.run(node.command(), check=False, cwd=node.folder)
    assert refused.returncode == 2
    assert refused.stdout.startswith("skein-node: ") and str(node.port) in refused.stdout, refused.stdout
    assert not node.pid_file.exists()


def launch_under(node, **environment):
    node.environment = environment
    node.launch()


@pytest.mark.parametrize("supervised, abstract", [("systemd", False), ("systemd", True), ("auto", False)])
def test_supervised_by_systemd(make_service, tmp_path, supervised, abstract):
    """As Debian's unit starts it, but that `daemonize yes` of the file stands: under a manager it has no effect."""
    node = make_service(STOCK[0], supervised=supervised)
    assert "daemonize yes" in STOCK[0].read_text(encoding="utf-8")
    manager = Manager("@skein-test-%d-%d" % (os.getpid(), node.port) if abstract else str(tmp_path / "notify"))
    with manager.socket:
        launch_under(node, NOTIFY_SOCKET=manager.name)
        manager.until("READY=1")
        assert node.call("PING") == b"PONG", "ready means that it serves"
        assert "STATUS=Ready to accept connections" in manager.seen
        assert "EXTEND_TIMEOUT_USEC=60000000" in manager.seen, "a long load is not a failed start"
        assert int(node.pid_file.read_text(encoding="ascii")) == node.process.pid
        node.process.send_signal(signal.SIGTERM)
        manager.until("STOPPING=1")
        assert node.wait() == 0


def test_supervised_by_nobody(make_service):
    node = make_service(supervised="systemd", daemonize="no")
    launch_under(node, NOTIFY_SOCKET="")
    node.await_start()
    assert "NOTIFY_SOCKET is not set" in node.said()


def test_supervised_by_upstart(make_service):
    node = make_service(supervised="auto", daemonize="no")
    launch_under(node, UPSTART_JOB="skein", NOTIFY_SOCKET="")
    state = pathlib.Path("/proc/%d/stat" % node.process.pid)
    poll_until(lambda: state.read_text(encoding="ascii").rsplit(")", 1)[1].split()[0] == "T", 20)
    node.process.send_signal(signal.SIGCONT)
    node.await_start()


# Loaded before a node: what it says to the system's log goes into the file that SYSLOG_FILE names.
SYSLOG = r"""
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
static void put(const char* kind, int number, const char* format, va_list more) {
  FILE* file = fopen(getenv("SYSLOG_FILE"), "a");
  fprintf(file, "%s %d ", kind, number);
  vfprintf(file, format, more);
  fputc('\n', file);
  fclose(file);
}
void openlog(const char* ident, int option, int facility) {
  FILE* file = fopen(getenv("SYSLOG_FILE"), "a");
  fprintf(file, "open %s %d\n", ident, facility >> 3);
  fclose(file);
}
void syslog(int priority, const char* format, ...) {
  va_list more;
  va_start(more, format);
  put("line", priority, format, more);
  va_end(more);
}
void __syslog_chk(int priority, int flag, const char* format, ...) {
  va_list more;
  va_start(more, format);
  put("line", priority, format, more);
  va_end(more);
}
"""


def test_syslog(make_service, tmp_path):
    source, library, file = tmp_path / "syslog.c", tmp_path / "syslog.so", tmp_path / "system.log"
    source.write_text(SYSLOG, encoding="utf-8")
    harness.run(["cc", "-shared", "-fPIC", "-o", library, source])
    node = make_service(daemonize="no", syslog_enabled="yes", syslog_ident="cache-1", syslog_facility="local3")
    launch_under(node, LD_PRELOAD=str(library), SYSLOG_FILE=str(file))
    node.await_start()
    assert node.terminate() == 0
    said = file.read_text(encoding="utf-8").splitlines()
    assert said[0] == "open cache-1 19"
    assert "line 5 ready to accept connections on port %d" % node.port in said
    assert "ready to accept connections on port %d" % node.port in node.said(), "the file has it as well"
    assert "line 5 stopped" in said
