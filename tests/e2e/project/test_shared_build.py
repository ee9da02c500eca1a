"""The documented build commands compile with the same options, so that each reuses the objects of the others."""

import json
import pathlib
import platform
import subprocess
from collections.abc import Callable, Iterator

import pytest

from toolchain import bazel, toolchains

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not toolchains.is_debian_12() or platform.machine() != "x86_64",
                                                   reason="only the platform of CI has -Werror by default")]
Query = Callable[..., list[str]]


@pytest.fixture
def compiler_arguments(tmp_path: pathlib.Path) -> Iterator[Query]:
    client = ["bazel", "--nohome_rc", "--output_base=%s" % (tmp_path / "output")]
    environment = {name: value for name, value in bazel.environment().items() if name not in ("CC", "SKEIN_STRICT")}

    def query(*options: str, **variables: str) -> list[str]:
        found = subprocess.check_output([*client, "aquery", "--output=jsonproto", "-c", "opt", *options,
                                         "mnemonic(CppCompile, //storage/base:thread)"],
                                        cwd=bazel.ROOT, env=environment | variables)
        return json.loads(found)["actions"][0]["arguments"]

    yield query
    subprocess.run([*client, "shutdown"], cwd=bazel.ROOT, env=environment, check=True)


def test_the_scripts_compile_like_plain_bazel(compiler_arguments: Query) -> None:
    plain = compiler_arguments()
    assert "-Werror" in plain
    assert compiler_arguments(*toolchains.default(bazel.ROOT).options) == plain
    assert compiler_arguments(SKEIN_STRICT="yes") == plain
    # Warnings that CI cannot see must not stop a user's build.
    assert "-Werror" not in compiler_arguments("--copt=-O3")
    assert "-Werror" not in compiler_arguments(CC="gcc")
    assert "-Werror" not in compiler_arguments(SKEIN_STRICT="no")
