"""Fixtures that build the packages and install them in a clean Debian 12, and ways to run commands there."""

import contextlib
import dataclasses
import os
import pathlib
import shutil
import signal
import subprocess
import uuid
from typing import Any, Iterator

import pytest

from programs import PROGRAMS, ROOT
from support.waits import poll_until

NEWER = "999.0"
IN_ROOT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}


def need(command: str, package: str) -> None:
    if shutil.which(command, path="/usr/sbin:/usr/bin:/sbin:/bin") is None:
        pytest.skip("there is no %s here: apt-get install %s" % (command, package))


def run(*words: Any, code: int = 0, **more: Any) -> str:
    """Runs a command that must end with `code`; returns all that it says."""
    done = subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=600, check=False, **more)
    assert done.returncode == code, "%s: exit code %d\n%s" % (" ".join(map(str, words)), done.returncode, done.stdout)
    return done.stdout


@pytest.fixture(scope="session")
def binaries(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("binaries")
    for name, program in PROGRAMS.items():
        if not os.path.exists(program):
            pytest.skip("%s is not built: ops/test --only build" % program)
        shutil.copy(program, folder / name)
    return folder


@pytest.fixture(scope="session")
def packages(binaries: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, pathlib.Path]:
    """The packages as they are, and a Debian package of a later version."""
    need("dh", "debhelper")
    out = tmp_path_factory.mktemp("dist")
    run(ROOT / "ops" / "package", "--binaries", binaries, "--out", out)
    made = {name: next(out.glob(pattern))
            for name, pattern in (("deb", "skein_*.deb"), ("chaos", "skein-chaos_*_all.deb"), ("archive", "*.gz"))}
    run(ROOT / "ops" / "package", "deb", "--binaries", binaries, "--out", out, "--package-version", NEWER)
    newer = next(out.glob("skein_%s_*.deb" % NEWER))
    return {**made, "newer": newer}


def remove(tree: pathlib.Path) -> None:
    run("rm", "-rf", "--one-file-system", tree)


@pytest.fixture(scope="session")
def clean(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    """The root of a Debian 12 with apt and little else."""
    need("mmdebstrap", "mmdebstrap")
    if os.geteuid() != 0:
        pytest.skip("a Debian root is made and entered by root alone")
    root = tmp_path_factory.mktemp("clean") / "root"
    run("mmdebstrap", "--quiet", "--mode=root", "--variant=apt", "--dpkgopt=force-unsafe-io",
        "--skip=cleanup/apt/lists", "bookworm", root)
    yield root
    remove(root)


@pytest.fixture(scope="session")
def installed(clean: pathlib.Path, packages: dict[str, pathlib.Path]) -> Iterator[pathlib.Path]:
    """The same with the package, installed by apt with what it depends on."""
    root = clean.with_name("installed")
    run("cp", "-a", clean, root)
    shutil.copy(packages["deb"], root / "root" / "skein.deb")
    shutil.copy(packages["newer"], root / "root" / "newer.deb")
    said = within(root, "apt-get", "-y", "install", "--no-install-recommends", "/root/skein.deb")
    assert "Setting up skein (" in said
    yield root
    remove(root)


@pytest.fixture
def system(installed: pathlib.Path, tmp_path: pathlib.Path) -> Iterator[pathlib.Path]:
    """A copy of it that a test may change."""
    root = tmp_path / "system"
    run("cp", "-a", installed, root)
    yield root
    remove(root)


def within(root: pathlib.Path, *words: str, code: int = 0) -> str:
    return run("chroot", root, *words, code=code, env=IN_ROOT)


def entering(root: pathlib.Path) -> list[str]:
    """The words before a command that runs in the root with /proc. The mount ends with the command."""
    return ["unshare", "--mount", "sh", "-c", 'mount -t proc proc "$0/proc" && exec chroot "$0" "$@"', str(root)]


@dataclasses.dataclass
class Machine:
    """A booted system. Calling it runs a command there."""

    pid: str

    def __call__(self, *words: str, code: int = 0) -> str:
        return run("nsenter", "--target", self.pid, "--mount", "--pid", "--net", "--ipc", "--uts", "--cgroup",
                   "--root", "--wd", *words, code=code, env=IN_ROOT)


@contextlib.contextmanager
def own_cgroup() -> Iterator[list[str]]:
    """A prefix that runs a command in a new cgroup below this one. Systems that share one mix up their units."""
    mounts = pathlib.Path("/sys/fs/cgroup")
    unified = mounts / "unified" if (mounts / "unified").exists() else mounts
    hierarchies = {"name=systemd": mounts / "systemd", "": unified}
    name = "skein-test-" + uuid.uuid4().hex  # systemd-nspawn expects the same in both hierarchies
    made = []
    try:
        for line in pathlib.Path("/proc/self/cgroup").read_text(encoding="utf-8").splitlines():
            _, controller, path = line.split(":", 2)
            if controller in hierarchies and (hierarchies[controller] / "cgroup.procs").exists():
                group = str(hierarchies[controller] / path.lstrip("/") / name)
                os.mkdir(group)
                made.append(group)
        yield [word for group in made for word in ("sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group)]
    finally:
        for group in made:  # A cgroup stays busy until its last process has exited.
            delete = ["find", group, "-depth", "-type", "d", "-delete"]
            poll_until(lambda: subprocess.run(delete, capture_output=True, check=False).returncode == 0
                       or not os.path.exists(group), 30, "cannot remove " + group)


@contextlib.contextmanager
def booted(root: pathlib.Path) -> Iterator[Machine]:
    """Boots the root with its systemd and a network of its own."""
    with own_cgroup() as prefix:
        yield from _boot(root, prefix)


def _boot(root: pathlib.Path, prefix: list[str]) -> Iterator[Machine]:
    machine = subprocess.Popen([*prefix, "systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--settings=no",
                                "--link-journal=no", "--private-network", "--console=pipe", "--boot", "-D", str(root)],
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def children() -> list[str]:
        path = pathlib.Path("/proc/%d/task/%d/children" % (machine.pid, machine.pid))
        return path.read_text(encoding="ascii").split() if path.exists() else []

    def systemd() -> list[str]:
        """Its process ID, once it accepts commands. Until it is started, the child has this machine's root."""
        with contextlib.suppress(OSError):
            return [pid for pid in children() if root.samefile("/proc/%s/root" % pid)
                    and os.path.exists("/proc/%s/root/run/systemd/private" % pid)]
        return []

    try:
        poll_until(lambda: systemd() or machine.poll() is not None, 60)
        assert machine.poll() is None
        enter = Machine(systemd()[0])
        enter("systemctl", "is-system-running", "--wait")
        yield enter
        enter("systemctl", "poweroff", "--force")
        machine.wait(60)
    finally:
        if machine.poll() is None:
            for pid in children():  # Killing only systemd-nspawn would leave the system running.
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
            machine.kill()
            machine.wait()


def install_chaos(root: pathlib.Path, made: dict[str, pathlib.Path]) -> None:
    shutil.copy(made["chaos"], root / "root" / "skein-chaos.deb")
    within(root, "apt-get", "-y", "install", "--no-install-recommends", "/root/skein-chaos.deb")
