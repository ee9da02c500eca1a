"""The architectures that packages are made for: this machine's, and arm64 from its sysroot."""

import dataclasses
import pathlib
import platform

from toolchain import sysroot

ELF_MACHINES = {62: "amd64", 183: "arm64"}
NAMES = list(ELF_MACHINES.values())
NATIVE = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())


@dataclasses.dataclass(frozen=True)
class Architecture:
    name: str  # as in Debian

    @property
    def foreign(self) -> bool:
        return self.name != NATIVE

    @property
    def root(self) -> pathlib.Path:
        """Where its libraries are installed."""
        return sysroot.FOLDER if self.foreign else pathlib.Path("/")

    @property
    def emulator(self) -> list[str]:
        return sysroot.EMULATOR if self.foreign else []

    @property
    def dpkg_query(self) -> list[str]:
        return ["dpkg-query", "--admindir=%s" % sysroot.DATABASE] if self.foreign else ["dpkg-query"]

    @property
    def ldd(self) -> list[str]:
        path = ":".join(map(str, sysroot.LIBRARIES))
        return [*self.emulator, str(sysroot.LOADER), "--library-path", path, "--list"] if self.foreign else ["ldd"]

    def below_usr(self, path: pathlib.Path) -> str:
        """lib/NAME, for both ROOT/lib/NAME and ROOT/usr/lib/NAME."""
        return str(path.relative_to(self.root)).removeprefix("usr/")


def of_program(program: pathlib.Path) -> Architecture:
    with open(program, "rb") as file:
        machine = int.from_bytes(file.read(20)[18:], "little")
    return Architecture(ELF_MACHINES.get(machine, "ELF machine %d" % machine))
