"""skein-chaos: opens a target, runs the faults, puts everything back, and reports."""

import argparse
import contextlib
import os
import pathlib
import secrets
import shlex
import shutil
import signal
import sys
import tempfile
import time

import console
import options as command_line
import page
import plan
from attribution import rejection
from cleanup import Cleanup
from errors import CannotRun, describe
from faults.fault import Fault
from fleet import Fleet
from judge import leaks
from needs import Need
from record import Run
from targets import containers, local, pods, running
from trials import BROKEN, Trials
from undo import SIGNALS, Undo
from watchdog import WATCHDOG


def _open(options: argparse.Namespace, faults: list[Fault], folder: pathlib.Path, undo: Undo) -> Fleet:
    if options.cluster:
        fleet = running.open_fleet(options)
    elif options.containers:
        fleet = containers.open_fleet(options)
    elif options.pods:
        fleet = pods.open_fleet(options, undo)
    else:
        fleet = local.open_fleet(options, folder, {need for one in faults for need in one.needs}, undo)
    return fleet


def _fact(run: Run, name: str, words: str) -> None:
    run.facts[name] = words
    console.say("%s: %s" % (name, words))


def _describe(run: Run, fleet: Fleet) -> None:
    node = fleet.data_nodes[0]
    server = node.info("server")
    version = next(("%s %s" % (name, server[name + "_version"]) for name in ("skein", "valkey", "redis")
                    if name + "_version" in server), "an unknown server")
    settings = [", %s %s" % (name, value) for name in ("storage-shards", "appendonly", "appendfsync", "write-commit")
                if (value := node.setting(name))]
    _fact(run, "target", fleet.place)
    shape = "unsharded" if fleet.unsharded else "%d primaries" % len(fleet.roles())
    shape += "".join(", witness %s" % witness for witness in fleet.witnesses)
    _fact(run, "cluster", "%d nodes of %s, %s, node timeout %.0f ms%s" % (
        len(fleet.nodes), version, shape, fleet.node_timeout * 1000, "".join(settings)))


def _run(options: argparse.Namespace, folder: pathlib.Path, run: Run, undo: Undo) -> None:
    faults = plan.wanted(options)
    if not faults:
        raise CannotRun("--skip leaves no fault")
    fleet = _open(options, faults, folder, undo)
    run_id = options.clean_up or secrets.token_hex(4)
    prefix = "%s%s:" % (options.prefix, run_id)
    if options.clean_up:
        plan.ask_to_clean_up(prefix, options)
        console.say("Deleted %d keys." % Cleanup(fleet, prefix).run())
        run.cleaned_up = True
        return
    if not options.idle:
        fleet.offer_clients(options.linearizable)
    fleet.survey()
    _describe(run, fleet)
    trials = Trials(fleet, options, prefix, run)

    def goes_on_after(fault: Fault, seed: int) -> bool:
        trial = trials.run(fault, seed)
        console.tell_trial(trial)
        # A cluster that others depend on gets no more faults once it has failed.
        return bool(trial.words) and not run.left and (fleet.can(Need.LOCAL) or trial.outcome == "passed")
    if options.upgrade_from and faults[0].name == "upgrade":  # What else is possible depends on the new binary.
        plan.impossible(faults[:1], fleet, options)
        trials.prepare(undo)
        if not goes_on_after(faults.pop(0), options.seed):
            return
    run.skipped = plan.impossible(faults, fleet, options)
    faults = [one for one in faults if one.name not in run.skipped]
    console.tell_skipped(run)
    if not fleet.can(Need.LOCAL):
        retry = shlex.join(["--prefix=" + options.prefix, "--clean-up=" + run_id])
        plan.ask(faults, fleet, prefix, retry, options)
        undo.add("delete the keys and the function library (retry with %s)" % retry, Cleanup(fleet, prefix).run)
    if not run.trials:
        trials.prepare(undo)
    before = leaks.measure(fleet) if options.idle else None
    for seed in range(options.seed, options.seed + options.rounds):
        console.say("seed %d" % seed)
        if not all(goes_on_after(one, seed) for one in faults):
            _fact(run, "stopped", "after %s with seed %d" % (run.trials[-1].name, seed))
            return
    if options.rounds > 1:
        console.tell_pauses(run, fleet.node_timeout)
    if before:
        after = leaks.measure(fleet)
        _fact(run, "at the end", leaks.in_words(before, after))
        run.failures += leaks.grown(before, after)


def _attribute(error: Exception, options: argparse.Namespace, run: Run, began: float) -> None:
    """Records an unexpected reply or timeout outside a trial."""
    if problem := WATCHDOG.problem(run.trials[-1].began if run.trials else began):
        run.error = "%s (%s)" % (problem, error)
    elif options.target != "local" and (rejection(str(error)) or not run.trials):
        run.error = rejection(str(error)) or str(error)
    else:
        run.failures.append(str(error))


def _ignore_signals() -> None:
    for number in SIGNALS:
        signal.signal(number, lambda *unused: None)


def _interrupt(*unused: object) -> None:
    """Only once, so that a second Ctrl-C does not break the clean-up off."""
    _ignore_signals()
    with contextlib.suppress(OSError):
        os.write(sys.stderr.fileno(), b"\ninterrupted: cleaning up\n")
    raise KeyboardInterrupt


def _report(options: argparse.Namespace, folder: pathlib.Path, run: Run) -> None:
    if options.target == "local" and (options.keep or run.failed or run.error and run.trials):
        _fact(run, "logs", str(folder))
    else:
        shutil.rmtree(folder, ignore_errors=True)
    if options.page and (run.trials or run.failures):
        try:
            options.page.write_text(page.render(run), encoding="utf-8", errors="replace")
            console.say("page: %s" % options.page.resolve())
        except OSError as error:
            run.error = ("%s\ncannot write the report: %s" % (run.error, error)).strip()
    if run.error:
        console.complain(run.error)
    console.tell_verdict(run)


def main(arguments: list[str]) -> int:
    options = command_line.parse(arguments)
    if options.list:
        console.tell_faults()
        return 0
    run = Run({"command": shlex.join(["skein-chaos", *arguments]), "seed": str(options.seed),
               "started": time.strftime("%Y-%m-%d %H:%M:%S %Z")})
    began, undo = time.monotonic(), Undo(run.left)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-chaos-")).resolve()
    for number in SIGNALS:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup
            signal.signal(number, _interrupt)
    WATCHDOG.start()
    try:
        _run(options, folder, run, undo)
    except KeyboardInterrupt:
        run.interrupted = True
    except BROKEN as error:
        _attribute(error, options, run, began)
    except Exception as error:  # It must not read as a verdict on the cluster.
        run.error = describe(error)
    finally:
        _ignore_signals()
        undo.run()
    if run.trials:
        _fact(run, "took", "%.0f s" % (time.monotonic() - began))
    _report(options, folder, run)
    return run.exit_code
