"""Chooses Bazel, the compiler and the linker for the scripts' builds. See docs/platforms.md."""

import dataclasses
import hashlib
import os
import pathlib
import platform
import shutil
import sys

from toolchain import sysroot


@dataclasses.dataclass(frozen=True)
class Toolchain:
    bazel: list[str]  # the command, with its startup options
    options: list[str]  # of `bazel build`


def is_debian_12() -> bool:
    try:
        release = platform.freedesktop_os_release()
    except OSError:
        return False
    return (release["ID"], release.get("VERSION_ID")) == ("debian", "12")


def _linker(root: pathlib.Path) -> list[str]:
    """Chooses mold, which is faster, on the platform that CI uses. Builds with different linkers share objects."""
    if chosen := os.environ.get("SKEIN_STRICT"):
        if chosen not in ("yes", "no"):
            sys.exit("SKEIN_STRICT must be yes or no, not %r" % chosen)
        return ["--config=mold"] if chosen == "yes" else []
    customised = "CC" in os.environ or (root / "user.bazelrc").exists()
    if customised or not is_debian_12() or platform.machine() != "x86_64":
        return []
    return ["--config=mold"] if shutil.which("mold") else []


def _versions_option(versions: str) -> str:
    """Bazel does not track system headers. With this option, it compiles again when their packages change."""
    return "--action_env=SKEIN_PACKAGES=" + hashlib.sha256(versions.encode()).hexdigest()[:16]


def conda_bazel(prefix: pathlib.Path) -> list[str]:
    # The system's bazelrc would select the files of Debian's Bazel, and conda-forge's wrapper splits arguments.
    return ["env", "JAVA_HOME=%s" % (prefix / "lib" / "jvm"), str(prefix / "bin" / "bazel-real"), "--nosystem_rc",
            "--output_user_root=%s" % (prefix / "share" / "bazel"), "--max_idle_secs=60",
            "--host_jvm_args=-Duser.home=%s" % pathlib.Path.home()]  # for the disk cache, because Java ignores HOME


def conda(prefix: pathlib.Path) -> Toolchain:
    programs = {"CC": "gcc", "SKEIN_PKG_CONFIG": "pkg-config", "SKEIN_PROTOC": "protoc", "SKEIN_PYTHON": "python3"}
    packages = " ".join(sorted(file.stem for file in prefix.glob("conda-meta/*.json")))
    return Toolchain(["env", "PATH=%s/bin:/usr/bin:/bin" % prefix, *conda_bazel(prefix.with_name("bazel"))],
                     ["--repo_env=%s=%s/bin/%s" % (name, prefix, program) for name, program in programs.items()]
                     + ["--config=bfd", _versions_option(packages)])


def arm64() -> Toolchain:
    """Cross-compiles with this machine's protoc, and leaves the bazel-bin link alone."""
    return Toolchain(["bazel"], ["--repo_env=CC=%s" % sysroot.COMPILER, "--config=bfd", "--platform_suffix=arm64",
                                 "--symlink_prefix=/", "--repo_env=SKEIN_STRICT=no",
                                 _versions_option((sysroot.DATABASE / "status").read_text(encoding="utf-8"))])


def default(root: pathlib.Path) -> Toolchain:
    """conda-forge's if ops/lib/python has chosen its interpreter, otherwise the system's."""
    prefix = (root / ".conda").resolve()
    return conda(prefix) if pathlib.Path(sys.prefix).resolve() == prefix else Toolchain(["bazel"], _linker(root))
