"""The Debian packages, made by debhelper from deploy/package/debian."""

import email.utils
import pathlib
import shlex
import shutil
import subprocess
import tempfile

from packages import package_chaos, package_documents, package_files, package_manual, package_services
from toolchain import bazel, sysroot

SOURCES = bazel.ROOT / "deploy" / "package"


def changelog(build: package_files.Build) -> str:
    control = (SOURCES / "debian" / "control").read_text(encoding="utf-8")
    maintainer = next(line.split(": ", 1)[1] for line in control.splitlines() if line.startswith("Maintainer: "))
    return ("skein (%s) unstable; urgency=medium\n\n  * Skein %s, commit %s.\n\n -- %s  %s\n"
            % (build.version, build.version, build.commit, maintainer, email.utils.format_datetime(build.date())))


def make(build: package_files.Build, out: pathlib.Path) -> list[pathlib.Path]:
    package_files.need({"dh": "debhelper", "dpkg-shlibdeps": "dpkg-dev", "make": "make"})
    with tempfile.TemporaryDirectory(prefix="skein-package-") as work:
        tree = pathlib.Path(work) / "skein"
        shutil.copytree(SOURCES / "debian", tree / "debian")
        shutil.copy(SOURCES / "skein.conf", tree)
        for name, program in build.programs.items():
            shutil.copy(program, tree / name)
            (tree / name).chmod(0o755)
        package_manual.write(build, tree / "man")
        package_documents.write(tree)
        package_services.write_template(tree / "debian")
        package_chaos.write(tree / "skein-chaos", tree)
        (tree / "debian" / "changelog").write_text(changelog(build), encoding="utf-8")
        control = tree / "debian" / "control"
        control.write_text(control.read_text(encoding="utf-8").replace("@COMMIT@", build.commit), encoding="utf-8")
        environment = dict(bazel.environment(), LC_ALL="C.UTF-8", DEB_RULES_REQUIRES_ROOT="no",
                           SOURCE_DATE_EPOCH=str(build.time))
        command = ["debian/rules", "binary"]
        if build.architecture.foreign:
            command = ["dpkg-architecture", "--host-arch", build.architecture.name, "--command", *command]
            environment["SHLIBDEPS_OPTIONS"] = shlex.join(
                ["--admindir=%s" % sysroot.DATABASE, *("-l%s" % folder for folder in sysroot.LIBRARIES)])
        # Folders and files must not get the caller's modes.
        done = subprocess.run(command, cwd=tree, env=environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, umask=0o022, check=False)
        made = sorted(pathlib.Path(work).glob("*.deb"), reverse=True)
        if done.returncode != 0 or len(made) != 2:
            raise package_files.Refused("debhelper failed:\n%s" % done.stdout.strip())
        return [package_files.place(one, out) for one in made]
