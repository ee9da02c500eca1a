"""Builds installable packages, without network access:

  deb          skein_VERSION_ARCH.deb: programs, service, configuration, manual, for Debian and its relatives
               skein-chaos_VERSION_all.deb: the chaos harness
  archive      skein-VERSION-linux-ARCH.tar.gz: programs with their libraries, for any other Linux
  image-files  a folder that deploy/Containerfile copies into the container image (see ops/image)
"""

import argparse
import os
import pathlib
import sys
from typing import Callable

import terminal
from packages import package_archive, package_debian, package_files, package_image
from toolchain import architectures, bazel

KINDS: dict[str, Callable[[package_files.Build, pathlib.Path], list[pathlib.Path]]] = {
    "deb": package_debian.make, "archive": lambda build, out: [package_archive.make(build, out)],
    "image-files": lambda build, out: [package_image.make(build, out)]}
BY_DEFAULT = ["deb", "archive"]


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="ops/package", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help="packages to build (deb archive)")
    parser.add_argument("--out", type=pathlib.Path, default=bazel.ROOT / "dist", metavar="DIR",
                        help="output directory (dist/ in the checkout)")
    parser.add_argument("--arch", choices=architectures.NAMES,
                        help="architecture (that of --binaries, or this machine's); see ops/install arm64")
    parser.add_argument("--binaries", type=pathlib.Path, metavar="DIR",
                        help="folder with skein-node, skein-aof and skein-admin; by default Bazel builds them")
    parser.add_argument("--package-version", metavar="VERSION",
                        help="package version, instead of that in node/util/version.h, such as 0.2.0~rc1")
    options = parser.parse_args(words)
    for kind in options.kinds:
        if kind not in KINDS:
            parser.error("'%s' is not a package type; choose from: %s" % (kind, ", ".join(KINDS)))
    return options


def make(options: argparse.Namespace) -> int:
    options.out.mkdir(parents=True, exist_ok=True)
    build = package_files.find_build(options.binaries, options.package_version, options.arch)
    for kind in options.kinds or BY_DEFAULT:
        for made in KINDS[kind](build, options.out):
            size = "" if made.is_dir() else ", " + terminal.size(made.stat().st_size)
            terminal.say("%s%s" % (made, size))
    return 0


def main() -> int:
    options = parse(sys.argv[1:])
    os.umask(0o022)
    return package_files.end("ops/package", lambda: make(options))


if __name__ == "__main__":
    sys.exit(main())
