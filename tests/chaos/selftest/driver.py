"""Runs tests/chaos/run as a user does, and starts clusters for it to be pointed at."""

import contextlib
import os
import pathlib
import subprocess
from typing import Iterator, Sequence

import options
from fleet import Fleet
from needs import Need
from targets import local
from undo import Undo

RUN = pathlib.Path(__file__).resolve().parents[1] / "run"


def environment(folder: pathlib.Path) -> dict[str, str]:
    return dict(os.environ, TMPDIR=str(folder))


@contextlib.contextmanager
def started(folder: pathlib.Path, *words: object, stdin: int = subprocess.DEVNULL,
            before: Sequence[str] = ()) -> Iterator["subprocess.Popen[str]"]:
    """Its page and logs go to `folder`. It leads a process group, as in a shell."""
    shell = ["env", "--default-signal=HUP"]  # The tests may be running under nohup.
    with subprocess.Popen([*shell, *before, RUN, "--page", folder / "chaos.html", *map(str, words)], stdin=stdin,
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True,
                          env=environment(folder)) as run:
        try:
            yield run
        finally:
            run.terminate()


def output(run: "subprocess.Popen[str]", code: int) -> str:
    said = run.communicate(timeout=400)[0]
    assert run.returncode == code and "Traceback" not in said and "NOT UNDONE" not in said, said
    return said


def chaos(folder: pathlib.Path, *words: object, code: int = 0) -> str:
    with started(folder, *words) as run:
        return output(run, code)


def rounds(folder: pathlib.Path, line: str, code: int) -> str:
    done = subprocess.run([RUN.with_name("campaign"), *line.split()], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, env=environment(folder), timeout=600, check=False)
    assert done.returncode == code and "Traceback" not in done.stdout, done.stdout
    return done.stdout


@contextlib.contextmanager
def local_fleet(folder: pathlib.Path, *words: str, wanted: Sequence[Need] = ()) -> Iterator[Fleet]:
    undo = Undo([])
    arguments = [*words] if "--defaults" in words else ["--shards=1", *words]
    try:
        yield local.open_fleet(options.parse(arguments), folder, set(wanted), undo)
    finally:
        undo.run()
