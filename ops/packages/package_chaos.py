"""The files of skein-chaos, for its Debian package and the archive."""

import pathlib
import shutil

from toolchain import bazel

PROGRAM = bazel.ROOT / "ops" / "chaos" / "skein-chaos"
# The modules of ops/lib that it imports.
LIBRARY = ("digests", "faulty_disk", "launcher", "peers", "ports", "process", "redis_server", "resp", "sanitizers",
           "terminal")
# The production campaign takes its configuration and its consumer of changes from these files.
DATA = ("docs/production.md", "deploy/monitoring/alerts.yaml", "docs/examples/mirror.py", "docs/examples/mirror_ops.py")


def write(folder: pathlib.Path, documents: pathlib.Path) -> None:
    """The program is FOLDER/chaos/skein-chaos, and its manual is DOCUMENTS/chaos.md."""
    shutil.copytree(PROGRAM.parent, folder / "chaos", ignore=shutil.ignore_patterns("__pycache__", "*.md", "*.html"))
    (folder / "lib").mkdir()
    for name in LIBRARY:
        shutil.copy(bazel.ROOT / "ops" / "lib" / (name + ".py"), folder / "lib")
    (folder / "data").mkdir()
    for name in DATA:
        shutil.copy(bazel.ROOT / name, folder / "data")
    shutil.copy(bazel.ROOT / "docs" / "chaos.md", documents)
