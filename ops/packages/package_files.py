"""What every kind of package is made of: the programs, their version, the libraries they load, pages for people."""

import dataclasses
import datetime
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
from typing import Callable

from toolchain import architectures, bazel, sysroot, toolchains

TARGETS = {"skein-node": "//node:skein-node", "skein-aof": "//ops:skein-aof", "skein-admin": "//ops/admin:skein-admin"}


class Refused(Exception):
    """What was asked for cannot be done; the text says why, and what to do."""


def end(command: str, act: Callable[[], int]) -> int:
    """The exit code of a command: that of `act`; or, with the reason on standard error, 2 if it refused and 1 if it
    failed."""
    try:
        return act()
    except Refused as refusal:
        print("%s: %s" % (command, refusal), file=sys.stderr)
        return 2
    except OSError as error:
        print("%s: %s" % (command, error), file=sys.stderr)
        return 1


def need(tools: dict[str, str]) -> None:
    """Refuses if one of the commands is missing; `tools` names the Debian package of each."""
    path = bazel.environment()["PATH"]
    missing = {tool: package for tool, package in tools.items() if shutil.which(tool, path=path) is None}
    if missing:
        raise Refused("%s missing; install with: apt-get install --no-install-recommends %s"
                      % (" and ".join(missing) + (" is" if len(missing) == 1 else " are"),
                         " ".join(sorted(set(missing.values())))))


def output(*command: str) -> str:
    """What the command prints; refuses with its complaint if it fails."""
    environment = dict(bazel.environment(), LC_ALL="C.UTF-8")
    done = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False)
    if done.returncode != 0:
        raise Refused("'%s' failed: %s" % (" ".join(command), done.stderr.strip() or done.stdout.strip()))
    return done.stdout


def ask(program: pathlib.Path, *arguments: str) -> str:
    """What a program prints, under emulation if necessary."""
    return output(*architectures.of_program(program).emulator, str(program), *arguments)


@dataclasses.dataclass(frozen=True)
class Build:
    """The programs that are packaged."""

    programs: dict[str, pathlib.Path]
    version: str
    commit: str  # as skein-node --version shows it
    time: int  # seconds since 1970 that everything in the packages is dated

    def date(self) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.time, datetime.timezone.utc)

    @property
    def architecture(self) -> architectures.Architecture:
        return architectures.of_program(self.programs["skein-node"])


def source_version() -> str:
    text = (bazel.ROOT / "node" / "util" / "version.h").read_text(encoding="utf-8")
    found = re.search(r'kSkeinVersion\[\] = "([^"]+)"', text)
    if found is None:
        raise Refused("node/util/version.h does not define kSkeinVersion")
    return found[1]


def source_time() -> int:
    """SOURCE_DATE_EPOCH, or the time of the last commit, so that the same sources make the same packages; else now."""
    given = os.environ.get("SOURCE_DATE_EPOCH")
    if given is not None:
        if not given.isdecimal():
            raise Refused("SOURCE_DATE_EPOCH=%s is not a number of seconds" % given)
        return int(given)
    try:
        return int(output("git", "-C", str(bazel.ROOT), "log", "-1", "--format=%ct"))
    except (Refused, OSError, ValueError):
        return int(datetime.datetime.now().timestamp())


def need_architecture(architecture: str) -> None:
    if architecture == architectures.NATIVE:
        return
    if architecture != "arm64":
        raise Refused("packages for %s must be built on a machine of that architecture" % architecture)
    if not sysroot.STAMP.exists() or not shutil.which(sysroot.EMULATOR[0]):
        raise Refused("qemu or the arm64 libraries are missing: run ops/install arm64")


def compile_programs(architecture: str, *names: str) -> dict[str, pathlib.Path]:
    need_architecture(architecture)
    toolchain = None if architecture == architectures.NATIVE else toolchains.arm64()
    try:
        return dict(zip(names, bazel.programs(["-c", "opt"], *(TARGETS[name] for name in names), toolchain=toolchain)))
    except RuntimeError as error:
        raise Refused("%s; run ops/install to install its dependencies" % error) from error


def find_programs(binaries: pathlib.Path | None, architecture: str | None) -> dict[str, pathlib.Path]:
    """In the folder given, or built. skein-admin is also built if the folder lacks it."""
    if binaries is None:
        return compile_programs(architecture or architectures.NATIVE, *TARGETS)
    programs = {name: binaries / name for name in TARGETS if name != "skein-admin" or (binaries / name).exists()}
    for path in programs.values():
        if not os.access(path, os.X_OK) or not path.is_file():
            raise Refused("--binaries %s: there is no program %s in it" % (binaries, path.name))
        if path.read_bytes()[:4] != b"\x7fELF":
            raise Refused("%s is not a Linux program" % path)
    architecture = architecture or architectures.of_program(programs["skein-node"]).name
    for path in programs.values():
        if (found := architectures.of_program(path).name) != architecture:
            raise Refused("%s is for %s, not %s" % (path, found, architecture))
    need_architecture(architecture)
    return programs if "skein-admin" in programs else programs | compile_programs(architecture, "skein-admin")


def find_build(binaries: pathlib.Path | None, version: str | None, architecture: str | None) -> Build:
    """The programs, called `version`, or by default what they call themselves, which must be what the sources say."""
    if version is not None and not re.fullmatch(r"[0-9][A-Za-z0-9.+~]*", version):
        raise Refused("'--package-version %s': a version begins with a digit and consists of letters, digits, '.', '+' "
                      "and '~', such as 0.2.0~rc1" % version)
    programs = find_programs(binaries, architecture)
    said = ask(programs["skein-node"], "--version").split()
    if version is None and said[1:2] != [source_version()]:
        raise Refused("%s reports '%s', but node/util/version.h has %s: rebuild it, or set the version with "
                      "--package-version"
                      % (programs["skein-node"], " ".join(said[:2]), source_version()))
    return Build(programs, version or source_version(), said[-1], source_time())


@dataclasses.dataclass(frozen=True)
class Library:
    """A shared library: under which name it is looked for, where it is, and the Debian package that it is from."""

    name: str
    path: pathlib.Path
    package: str


def owners(paths: list[pathlib.Path], architecture: architectures.Architecture) -> dict[pathlib.Path, str]:
    """The packages that files are from. dpkg knows each by one of its names: /lib is a link to /usr/lib."""
    names = {str(architecture.root / prefix / architecture.below_usr(path)): path
             for path in paths for prefix in ("", "usr")}
    # Half of the names are not found, which makes it fail; what it found it has printed.
    done = subprocess.run([*architecture.dpkg_query, "--search", *names], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False)
    found = {}
    for line in done.stdout.splitlines():
        packages, _, name = line.partition(": ")
        if name in names:
            found[names[name]] = packages.split(":")[0]
    for path in paths:
        if path not in found:
            raise Refused("%s is not from a Debian package, so neither its licence nor its version is known" % path)
    return found


# Packages whose code is inside the programs, where ldd does not show it.
STATICALLY_LINKED = {"liblua5.1-0"}


@functools.cache
def libraries(programs: tuple[pathlib.Path, ...]) -> list[Library]:
    """All that the programs load, the loader itself among them."""
    found: dict[str, pathlib.Path] = {}
    architecture = architectures.of_program(programs[0])
    for program in programs:
        for line in output(*architecture.ldd, str(program)).splitlines():
            words = line.split()
            if "not found" in line:
                raise Refused("%s needs %s, which is not installed here: see ops/install" % (program, words[0]))
            if words[1:2] == ["=>"]:
                found[pathlib.Path(words[0]).name] = pathlib.Path(words[2]).resolve()
            elif words[0].startswith("/"):
                found[pathlib.Path(words[0]).name] = pathlib.Path(words[0]).resolve()
    packages = owners(list(found.values()), architecture)
    return [Library(name, path, packages[path]) for name, path in sorted(found.items())]


def write_ca_certificates(bundle: pathlib.Path, root: pathlib.Path) -> str:
    """Writes the public authorities, without any that were added to this machine. Returns the name of their package."""
    files = sorted(root.glob("usr/share/ca-certificates/mozilla/*.crt"))
    if not files:
        raise Refused("the CA certificates are missing; install with: apt-get install ca-certificates")
    bundle.parent.mkdir(parents=True, exist_ok=True)
    bundle.write_bytes(b"\n".join(file.read_bytes() for file in files))
    return "ca-certificates"


def copy_licences(packages: set[str], folder: pathlib.Path, root: pathlib.Path) -> None:
    """FOLDER/PACKAGE/copyright for each package."""
    for package in sorted(packages):
        source = root / "usr/share/doc" / package / "copyright"
        if not source.exists():
            raise Refused("%s is missing: what is packaged must bring its licences. Is this a system whose documents "
                          "were left out (path-exclude in /etc/dpkg)?" % source)
        (folder / package).mkdir(parents=True)
        shutil.copy(source, folder / package / "copyright")


def place(made: pathlib.Path, out: pathlib.Path) -> pathlib.Path:
    """Puts a finished file into the folder: whoever looks there finds the old one or the new one, whole."""
    aside = out / (made.name + ".new")
    shutil.copy(made, aside)
    os.replace(aside, out / made.name)
    return out / made.name
