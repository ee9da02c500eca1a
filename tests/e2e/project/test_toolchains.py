"""Which options a build gets, and what the scripts for other platforms refuse."""

import pathlib
import platform

import pytest

from packages import package_files
from toolchain import architectures, debian_static, toolchains

pytestmark = [pytest.mark.core, pytest.mark.unsanitized]


@pytest.mark.parametrize("debian_12, machine, variables, options", [
    (True, "x86_64", {}, ["--config=mold"]),
    (True, "x86_64", {"SKEIN_STRICT": "no"}, []),
    (True, "x86_64", {"CC": "clang"}, []),
    (True, "aarch64", {}, []),
    (False, "x86_64", {}, []),
    (False, "x86_64", {"SKEIN_STRICT": "yes"}, ["--config=mold"])])
def test_mold_links_only_the_build_that_ci_also_uses(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
                                                     debian_12: bool, machine: str, variables: dict[str, str],
                                                     options: list[str]) -> None:
    monkeypatch.setattr(toolchains, "is_debian_12", lambda: debian_12)
    monkeypatch.setattr(platform, "machine", lambda: machine)
    (tmp_path / "mold").touch(0o755)
    monkeypatch.delenv("CC", raising=False)
    for name, value in ({"SKEIN_STRICT": "", "PATH": str(tmp_path)} | variables).items():
        monkeypatch.setenv(name, value)
    assert toolchains.default(tmp_path).options == options


def test_a_missing_or_changed_lua_package_installs_nothing(tmp_path: pathlib.Path) -> None:
    with pytest.raises(RuntimeError, match="cannot download.*SKEIN_DEBIAN_MIRROR"):
        debian_static.install(tmp_path / "prefix", tmp_path.as_uri())
    package = tmp_path / ("pool/main/%s_%s.deb" % (next(iter(debian_static.PACKAGES)), architectures.NATIVE))
    package.parent.mkdir(parents=True)
    package.write_text("changed")
    with pytest.raises(RuntimeError, match="wrong checksum"):
        debian_static.install(tmp_path / "prefix", tmp_path.as_uri())
    assert not (tmp_path / "prefix").exists()


@pytest.mark.parametrize("wanted, refusal", [(None, "skein-aof is for arm64, not amd64"),
                                             ("arm64", "skein-node is for amd64, not arm64")])
def test_a_package_has_one_architecture(tmp_path: pathlib.Path, wanted: str | None, refusal: str) -> None:
    for name, machine in (("skein-node", 62), ("skein-aof", 183), ("skein-admin", 62)):
        (tmp_path / name).write_bytes(b"\x7fELF".ljust(18) + machine.to_bytes(2, "little"))
        (tmp_path / name).chmod(0o755)
    with pytest.raises(package_files.Refused, match=refusal):
        package_files.find_programs(tmp_path, wanted)
