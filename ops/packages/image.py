"""Builds the container image of deploy/Containerfile, with podman, buildah or docker.

In a container it compiles from the checkout, which needs Debian's packages and takes some minutes. With --binaries it
takes programs that were built on this machine, if that is Debian 12. For another architecture, it also compiles on this
machine. What follows -- goes to the tool's build command.
"""

import argparse
import datetime
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from packages import package_files, package_image
from toolchain import architectures, bazel

TOOLS = ("podman", "buildah", "docker")
FOLDER = bazel.ROOT / "deploy"


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="ops/image", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tag", metavar="NAME", help="name of the image (skein:VERSION)")
    parser.add_argument("--tool", metavar="TOOL",
                        help="podman, buildah or docker, or the path of one (the first one found)")
    parser.add_argument("--arch", choices=architectures.NAMES,
                        help="architecture (that of --binaries, or this machine's); see ops/install arm64")
    parser.add_argument("--binaries", type=pathlib.Path, metavar="DIR",
                        help="folder with skein-node, skein-aof and skein-admin")
    parser.add_argument("more", nargs="*", metavar="-- OPTION", help="options for the tool's build command")
    return parser.parse_args(words)


def choose(tool: str | None) -> str:
    """The tool asked for, or the first that is there."""
    if tool is None:
        found = next((name for name in TOOLS if shutil.which(name)), None)
        if found is None:
            raise package_files.Refused("an image is built by podman, buildah or docker, and none is installed; on "
                                        "Debian: apt-get install podman")
        return found
    if pathlib.Path(tool).name not in TOOLS:
        raise package_files.Refused("'--tool %s': choose from %s" % (tool, ", ".join(TOOLS)))
    if shutil.which(tool) is None:
        raise package_files.Refused("'--tool %s': there is no such program" % tool)
    return tool


def revision() -> str:
    """The commit that is checked out, with a mark if files differ from it."""
    try:
        commit = package_files.output("git", "-C", str(bazel.ROOT), "rev-parse", "HEAD").strip()
        changed = package_files.output("git", "-C", str(bazel.ROOT), "status", "--porcelain", "--untracked-files=no")
    except (package_files.Refused, OSError):
        return "unknown"
    return commit + ("-changed" if changed else "")


def build(options: argparse.Namespace, work: pathlib.Path) -> int:
    """Returns the tool's exit code."""
    tool = choose(options.tool)
    version, context, more = package_files.source_version(), bazel.ROOT, list(options.more)
    if options.binaries is not None or options.arch not in (None, architectures.NATIVE):
        package_image.need_debian_12()
        programs = package_files.find_build(options.binaries, None, options.arch)
        if programs.architecture.foreign:
            more += ["--platform", "linux/" + programs.architecture.name]
        package_image.make(programs, work / "build")
        context = work / "context"
        context.mkdir()
        # Takes the place of the stage that compiles.
        more += ["--build-context", "build=%s" % (work / "build")]
    if pathlib.Path(tool).name != "docker":
        more += ["--ignorefile", str(FOLDER / "Containerfile.dockerignore")]
    created = datetime.datetime.fromtimestamp(package_files.source_time(), datetime.timezone.utc)
    labels = {"VERSION": version, "REVISION": revision(), "CREATED": created.strftime("%Y-%m-%dT%H:%M:%SZ")}
    for name, value in labels.items():
        more += ["--build-arg", "%s=%s" % (name, value)]
    tag = options.tag or "skein:" + version
    command = [tool, "build", "--file", str(FOLDER / "Containerfile"), "--tag", tag, *more, str(context)]
    # Named contexts need Docker's newer builder.
    return subprocess.run(command, env=dict(os.environ, DOCKER_BUILDKIT="1"), stdin=subprocess.DEVNULL,
                          check=False).returncode


def main() -> int:
    options = parse(sys.argv[1:])
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="skein-image-") as work:
        return package_files.end("ops/image", lambda: build(options, pathlib.Path(work)))


if __name__ == "__main__":
    sys.exit(main())
