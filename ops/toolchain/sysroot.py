"""Unpacks Debian's arm64 libraries into a folder, without root. ops/install arm64 runs it with the package names.

The folder has a package database that lists files by their paths on this machine, so that dpkg-query and
dpkg-shlibdeps work on it.
"""

import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile

FOLDER = (pathlib.Path.home() / ".cache" / "skein-arm64").resolve()
TRIPLET = "aarch64-linux-gnu"
DATABASE = FOLDER / "dpkg"
COMPILER = FOLDER / "cross" / "gcc"
LIBRARIES = [FOLDER / "lib" / TRIPLET, FOLDER / "usr" / "lib" / TRIPLET]
LOADER = FOLDER / "lib" / "ld-linux-aarch64.so.1"
EMULATOR = ["qemu-aarch64-static", "-L", str(FOLDER)]
STAMP = FOLDER / "packages"  # written last


def _output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, stdin=subprocess.DEVNULL, text=True)


def debian_sources() -> list[tuple[str, str]]:
    """The mirrors and suites of Debian itself that apt uses here."""
    listed = _output("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE)", "Origin: Debian",
                     "Component: main", "Identifier: Packages")
    if not listed:
        raise RuntimeError("apt has no package lists of Debian: run apt-get update")
    return [(mirror, suite) for mirror, suite in map(str.split, dict.fromkeys(listed.splitlines()))]


def _download(packages: list[str], work: pathlib.Path) -> list[pathlib.Path]:
    """The packages and their dependencies. The state of the system's apt does not change."""
    for folder in ("lists/partial", "archives/partial", "empty"):
        (work / folder).mkdir(parents=True)
    (work / "status").touch()
    (work / "sources.list").write_text("".join(
        "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s main\n" % source
        for source in debian_sources()), encoding="utf-8")
    settings = {"APT::Architecture": "arm64", "APT::Architectures": "arm64", "Acquire::Languages": "none",
                "Dir::State": work, "Dir::State::status": work / "status", "Dir::Cache": work,
                "Dir::Etc::SourceList": work / "sources.list", "Dir::Etc::SourceParts": work / "empty"}
    (work / "apt.conf").write_text("#clear APT::Update;\n#clear APT::Architectures;\n"
                                   + "".join('%s "%s";\n' % pair for pair in settings.items()), encoding="utf-8")
    work.chmod(0o755)  # apt downloads as its own user
    apt = ["apt-get", "-qq", "--config-file", str(work / "apt.conf")]
    _output(*apt, "update", "--error-on=any")
    _output(*apt, "install", "--download-only", "--no-install-recommends", *packages)
    return sorted((work / "archives").glob("*.deb"))


def _unpack(package: pathlib.Path) -> str:
    """Returns its entry for the database."""
    control = package.with_suffix(".control")
    _output("dpkg-deb", "--control", package, control)
    entry = (control / "control").read_text(encoding="utf-8").rstrip() + "\nStatus: install ok installed\n"
    name = package.name.partition("_")[0] + (":arm64" if "\nMulti-Arch: same" in entry else "")
    files = [FOLDER / line for line in _output("dpkg-deb", "--vextract", package, FOLDER).splitlines()]
    for file in files:
        if file.is_symlink() and file.readlink().is_absolute():
            target = FOLDER / file.readlink().relative_to("/")
            file.unlink()
            file.symlink_to(os.path.relpath(target, file.parent))
    (control / "list").write_text("".join("%s\n" % file for file in files), encoding="utf-8")
    for kind in ("list", "shlibs", "symbols"):
        if (control / kind).exists():
            shutil.copy(control / kind, DATABASE / "info" / ("%s.%s" % (name, kind)))
    return entry


def install(packages: list[str]) -> None:
    with tempfile.TemporaryDirectory(prefix="skein-arm64-") as work:
        downloaded = _download(packages, pathlib.Path(work))
        STAMP.unlink(missing_ok=True)
        if FOLDER.exists():
            shutil.rmtree(FOLDER)
        (DATABASE / "info").mkdir(parents=True)
        (DATABASE / "info" / "format").write_text("1\n", encoding="utf-8")
        (DATABASE / "status").write_text("\n".join(map(_unpack, downloaded)), encoding="utf-8")
    if not (FOLDER / "lib").exists():  # Debian 13
        (FOLDER / "lib").symlink_to("usr/lib")
    # qemu would show these files to programs instead of the system's.
    shutil.rmtree(FOLDER / "etc")
    # A script, so that Bazel also uses the options when it probes the compiler.
    command = [TRIPLET + "-gcc", "--sysroot=%s" % FOLDER, *("-L%s" % folder for folder in LIBRARIES)]
    COMPILER.parent.mkdir()
    COMPILER.write_text('#!/bin/sh\nexec %s "$@"\n' % shlex.join(command), encoding="utf-8")
    COMPILER.chmod(0o755)
    STAMP.write_text(" ".join(packages), encoding="utf-8")


if __name__ == "__main__":
    try:
        install(sys.argv[1:])
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        sys.exit("ops/install: cannot unpack the arm64 libraries: %s" % error)
