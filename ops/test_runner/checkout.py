"""What git knows about the files of a checkout."""

import pathlib
import shutil
import subprocess


def git(root: pathlib.Path, *arguments: str) -> str:
    done = subprocess.run(["git", *arguments], cwd=root, stdin=subprocess.DEVNULL, capture_output=True,
                          errors="surrogateescape", check=False)
    if done.returncode != 0:
        raise RuntimeError("git %s failed: %s" % (" ".join(arguments), done.stderr.strip()))
    return done.stdout


def changed_files(root: pathlib.Path, base: str) -> set[str]:
    """The files added, changed or deleted since the checkout branched from `base`, including untracked ones."""
    fork = git(root, "merge-base", base, "HEAD").strip()
    listed = (git(root, "diff", "--no-renames", "--name-only", "-z", fork, "--")
              + git(root, "ls-files", "--others", "--exclude-standard", "-z"))
    return set(listed.split("\0")) - {""}


def copy(root: pathlib.Path, target: pathlib.Path) -> None:
    """Replaces `target` with a clone that also has the uncommitted changes."""
    if target.exists():
        shutil.rmtree(target)
    # The checkout may borrow git objects from another repository, which a platform stage cannot reach.
    git(root, "clone", "--quiet", "--dissociate", ".", str(target))
    for name in changed_files(root, "HEAD"):
        (target / name).unlink(missing_ok=True)
        if (root / name).is_file():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, target / name, follow_symlinks=False)
    git(target, "add", "--all")
