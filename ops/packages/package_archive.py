"""The archive for other systems: programs that start by the loader and libraries beside them."""

import pathlib
import shutil
import tarfile
import tempfile

from packages import package_chaos, package_documents, package_files, package_manual, package_services
from toolchain import bazel

SOURCES = bazel.ROOT / "deploy" / "package"


def fill(build: package_files.Build, tree: pathlib.Path) -> None:
    for folder in ("bin", "lib/as", "libexec"):
        (tree / folder).mkdir(parents=True)
    libraries = package_files.libraries(tuple(build.programs.values()))
    for library in libraries:
        shutil.copy(library.path, tree / "lib" / library.name)
    loader = next(library.name for library in libraries if library.name.startswith("ld-linux"))
    for name, program in build.programs.items():
        shutil.copy(program, tree / "libexec" / name)
        shutil.copy(SOURCES / "start.sh", tree / "bin" / name)
        (tree / "bin" / name).chmod(0o755)
        (tree / "lib" / "as" / name).symlink_to("../" + loader)
    (tree / "lib" / loader).chmod(0o755)
    packages = {library.package for library in libraries} | package_files.STATICALLY_LINKED
    packages.add(package_files.write_ca_certificates(tree / "lib" / "ca-certificates.crt", build.architecture.root))
    package_files.copy_licences(packages, tree / "libraries", build.architecture.root)
    versions = package_files.output(*build.architecture.dpkg_query, "--show", "--showformat=${Package} ${Version}\\n",
                                    *sorted(packages))
    (tree / "libraries" / "VERSIONS").write_text(versions, encoding="utf-8")
    (tree / "VERSION").write_text("%s commit %s\n" % (build.version, build.commit), encoding="utf-8")
    package_manual.write(build, tree / "man")
    package_documents.write(tree)
    package_services.write_template(tree, archive=True)
    package_chaos.write(tree / "share", tree)
    (tree / "bin" / "skein-chaos").symlink_to("../share/chaos/skein-chaos")
    shutil.copy(SOURCES / "skein.conf", tree)
    shutil.copy(SOURCES / "archive.md", tree / "README.md")
    shutil.copy(bazel.ROOT / "LICENSE", tree)


def make(build: package_files.Build, out: pathlib.Path) -> pathlib.Path:
    name = "skein-%s-linux-%s" % (build.version, build.architecture.name)

    def plain(member: tarfile.TarInfo) -> tarfile.TarInfo:
        """Nothing of who made it, and when, is in the archive."""
        member.uid = member.gid = 0
        member.uname = member.gname = "root"
        member.mtime = build.time
        member.mode = 0o755 if member.isdir() or member.mode & 0o100 else 0o644
        return member

    with tempfile.TemporaryDirectory(prefix="skein-package-") as work:
        tree = pathlib.Path(work) / name
        fill(build, tree)
        made = pathlib.Path(work) / (name + ".tar.gz")
        with tarfile.open(made, "w:gz", compresslevel=6) as archive:
            archive.add(tree, name, filter=plain)
        return package_files.place(made, out)
