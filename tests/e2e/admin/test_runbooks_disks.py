"""The pages about disks that fail, tried. See test_runbooks.py."""

import errno

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import harness, runbooks
from support.runbooks import await_on_disk, fill, keys
from support.waits import poll_until

pytestmark = skein_only


def with_faults(sandbox, library):
    """The disk that holds the AOF of the sandbox's next node."""
    disk = faulty_disk.Disk(library, sandbox.dir / "appendonlydir", sandbox.root / "faults")
    sandbox.preload = disk.environment()
    return disk


def refusal_of_writes(sandbox):
    """Writes until a write is refused; the refusal, in the page's words."""
    refusals = []

    def refused():
        with sandbox.node.client() as client:
            for index in range(20):
                try:
                    client.call("SET", "filler:%d" % index, "x" * 20000)
                except resp.Error as error:
                    if error.code == "INDOUBT":  # This write has run. The next one is refused.
                        continue
                    refusals.append(sandbox.shown(str(error)))
                    return True
        return False

    poll_until(refused, 20, sandbox.node.log_text)
    return refusals[0]


def takes_writes(sandbox):
    def taken():
        try:
            return all(sandbox.node.call("SET", "probe:%d" % index, "1") == b"OK" for index in range(8))
        except resp.Error:
            return False

    poll_until(taken, 20, sandbox.node.log_text)


@pytest.fixture
def small_disk():
    """Makes a folder a file system of its own of 4 MiB; False where that is not allowed."""
    mounted = []

    def make(folder):
        if harness.run(["mount", "-t", "tmpfs", "-o", "size=4m", "none", folder], check=False).returncode != 0:
            return False
        mounted.append(folder)
        return True

    yield make
    for folder in mounted:
        harness.run(["umount", "-l", folder])


def test_L46_disk_full(make_sandbox, small_disk, faulty_calls):
    page = runbooks.Page("disk-full")
    sandbox = make_sandbox()
    disk = with_faults(sandbox, faulty_calls)
    real = small_disk(sandbox.dir)
    fill(sandbox)
    ballast = sandbox.dir / "ballast"
    if real:
        with open(ballast, "wb", buffering=0) as file:
            try:
                while True:
                    file.write(b"x" * 4096)
            except OSError:
                pass
    else:
        ballast.touch()
        disk.set("pwritev fail %d" % errno.ENOSPC)
    refusal = refusal_of_writes(sandbox)
    assert refusal in page.messages() or page.quotes(refusal), refusal
    page.expect(sandbox, sandbox.node.log_text())
    assert sandbox.node.call("GET", "key:7") == b"value 7", "reads go on"
    page.run(sandbox, 2)
    if not real:
        disk.set()
    takes_writes(sandbox)
    page.run(sandbox, 2)
    page.finish()
    await_on_disk(sandbox, "written")
    sandbox.node.kill()
    sandbox.start()
    assert sandbox.node.call("GET", "written") == b"again"
    assert len(sandbox.node.call("KEYS", "key:*")) == 50


def test_a_start_on_a_full_disk_names_the_runbook(make_sandbox, faulty_calls):
    sandbox = make_sandbox()
    disk = with_faults(sandbox, faulty_calls)
    fill(sandbox)
    sandbox.stop()
    disk.set("pwritev fail %d" % errno.ENOSPC)
    node = runbooks.ConfiguredNode(sandbox)
    assert node.launch().wait(30) == 2, node.log_text()
    runbooks.Page("disk-full").expect(sandbox, node.log_text())
    disk.set()
    sandbox.start()
    assert len(sandbox.node.call("KEYS", "key:*")) == 50


def test_L46_failed_sync(make_sandbox, faulty_calls):
    page = runbooks.Page("failed-sync")
    sandbox = make_sandbox()
    disk = with_faults(sandbox, faulty_calls)
    fill(sandbox)
    disk.set("fdatasync fail %d" % errno.EIO)
    refusal = refusal_of_writes(sandbox)
    assert page.quotes(refusal), refusal
    assert sandbox.node.call("GET", "key:7") == b"value 7", "reads go on"
    page.run(sandbox)
    disk.set()
    takes_writes(sandbox)
    page.run(sandbox, 2)
    page.finish()
    await_on_disk(sandbox, "written")
    sandbox.node.kill()
    sandbox.start()
    assert sandbox.node.call("GET", "written") == b"again" and sandbox.node.call("GET", "key:7") == b"value 7"
    assert len(sandbox.node.call("KEYS", "key:*")) == 50


def test_L46_failed_sync_under_always(make_sandbox, faulty_calls):
    page = runbooks.Page("failed-sync")
    sandbox = make_sandbox(appendfsync="always")
    disk = with_faults(sandbox, faulty_calls)
    fill(sandbox)
    disk.set("fdatasync fail %d" % errno.EIO)
    with sandbox.node.client() as client:
        client.send("SET", "doubtful", "1")
        client.at_end()
    assert sandbox.node.wait() == 1
    page.expect(sandbox, sandbox.node.log_text())
    disk.set()
    sandbox.start()
    assert keys(sandbox) in (50, 51)
