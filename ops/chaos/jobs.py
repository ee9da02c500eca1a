"""Runs the rounds of a campaign in parallel. Each job is a process, because a process has its own network."""

import argparse
import collections
import contextlib
import multiprocessing
import multiprocessing.connection
import signal
from typing import Any, Callable, Protocol, Sequence

from errors import describe
from undo import SIGNALS
from watchdog import WATCHDOG


class Job(Protocol):
    def run(self, one: Any) -> Any:
        """Returns the result of a round."""

    def close(self) -> None:
        """Stops everything that the job has started."""


JobClass = Callable[[argparse.Namespace], Job]


def run(job_class: JobClass, options: argparse.Namespace, rounds: Sequence[object], count: int,
        report: Callable[[Any], None]) -> None:
    """Passes each result to `report` as it arrives. Raises RuntimeError if a job cannot run, and KeyboardInterrupt
    at a signal."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # nohup
            signal.signal(number, signal.default_int_handler)
    todo, busy = collections.deque(rounds), []
    with contextlib.ExitStack() as stack:
        for _ in range(min(count, len(rounds))):
            ours, theirs = multiprocessing.Pipe()
            job = multiprocessing.get_context("spawn").Process(target=_serve, args=(theirs, job_class, options))
            job.start()
            stack.callback(job.join)
            stack.callback(job.terminate)  # It then stops its fleet.
            theirs.close()
            ours.send(todo.popleft())
            busy.append(ours)
        while busy:
            ready = multiprocessing.connection.wait(busy)
            for pipe in [pipe for pipe in busy if pipe in ready]:
                try:
                    result = pipe.recv()
                except EOFError:
                    raise RuntimeError("a job has ended unexpectedly") from None
                if isinstance(result, str):
                    raise RuntimeError(result)
                report(result)
                pipe.send(todo[0] if todo else None)
                if todo:
                    todo.popleft()
                else:
                    busy.remove(pipe)


def _interrupt(*unused: object) -> None:
    for number in SIGNALS:
        signal.signal(number, lambda *unused: None)
    raise KeyboardInterrupt


def _serve(pipe: multiprocessing.connection.Connection, job_class: JobClass, options: argparse.Namespace) -> None:
    """Answers each round with its result, or with the reason why it cannot run. Ends at None, or at a signal."""
    job = job_class(options)
    WATCHDOG.start()
    try:
        for number in SIGNALS:
            if signal.getsignal(number) != signal.SIG_IGN:
                signal.signal(number, _interrupt)
        try:
            while one := pipe.recv():
                pipe.send(job.run(one))
        except Exception as error:
            pipe.send(describe(error))
        finally:
            for number in SIGNALS:
                signal.signal(number, lambda *unused: None)
    except (KeyboardInterrupt, EOFError, BrokenPipeError):
        pass
    finally:
        job.close()
