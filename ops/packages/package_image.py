"""What a container image has beyond Debian's base: the programs, and the libraries that the base lacks.

deploy/Containerfile copies the folder `image-files`: `root` over the image's root, `data` as the node's own folder. So
the image is made without installing anything in it.
"""

import pathlib
import shutil

from packages import package_files
from toolchain import toolchains

# The base's own: the loader and the libraries that must fit it.
BASE = "libc6"


def need_debian_12() -> None:
    if not toolchains.is_debian_12():
        raise package_files.Refused("the image is based on Debian 12, and the libraries of this system do not fit it; "
                                    "ops/image without --binaries and --arch builds in a container")


def make(build: package_files.Build, out: pathlib.Path) -> pathlib.Path:
    need_debian_12()
    architecture = build.architecture
    files = out / "image-files"
    if files.exists():
        shutil.rmtree(files)
    (files / "data").mkdir(parents=True)
    tree = files / "root"
    for folder in ("usr/bin", "var/lib/dpkg/status.d"):
        (tree / folder).mkdir(parents=True)
    for name, program in build.programs.items():
        shutil.copy(program, tree / "usr" / "bin" / name)
        (tree / "usr" / "bin" / name).chmod(0o755)
    libraries = [library for library in package_files.libraries(tuple(build.programs.values()))
                 if library.package != BASE]
    for library in libraries:
        target = tree / "usr" / architecture.below_usr(library.path.parent)
        target.mkdir(parents=True, exist_ok=True)
        shutil.copy(library.path, target / library.name)
    packages = {library.package for library in libraries} | package_files.STATICALLY_LINKED
    packages.add(package_files.write_ca_certificates(tree / "etc/ssl/certs/ca-certificates.crt", architecture.root))
    package_files.copy_licences(packages, tree / "usr" / "share" / "doc", architecture.root)
    # Where scanners of images look for packages that dpkg itself did not install.
    for package in sorted(packages):
        status = package_files.output(*architecture.dpkg_query, "--status", package)
        (tree / "var" / "lib" / "dpkg" / "status.d" / package).write_text(status, encoding="utf-8")
    return files
