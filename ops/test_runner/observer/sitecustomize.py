"""Logs what a test uses of the checkout and of the built programs. ../inputs.py defines the kinds of input.

Python imports this module at startup from PYTHONPATH, so it also observes the Python scripts that a test starts.
Other programs cannot be observed, so their inputs are estimated from their command lines, on the safe side.
"""

from __future__ import annotations

import functools
import os
import stat
import sys
from collections.abc import Callable, Mapping, Sequence

VARIABLE = "SKEIN_OBSERVER"  # the log, the checkout and the built programs, separated by colons
# These start no other program, and read only the files that they are given.
SELF_CONTAINED = {"skein-node", "skein-aof", "redis-server", "valkey-server", "redis-cli", "redis-benchmark", "openssl"}
# With one of these arguments, git does not read the working tree.
GIT_HISTORY = {"log", "rev-parse", "archive", "init", "--no-checkout"}
GIT_NAMES = {"ls-files", "status"}

_SEPARATORS = str.maketrans(dict.fromkeys("\"'`=:;,|&<>(){}[]*?$", " "))
_FOLDER = os.path.dirname(os.path.abspath(__file__))
_stat = os.stat


def _mode(path: str) -> int:
    try:
        return _stat(path).st_mode
    except (OSError, ValueError):
        return 0


class Observer:
    def __init__(self, log: str, root: str, *programs: str) -> None:
        self._log, self._root, self._programs = log, root, programs
        self._inherited = dict(os.environ)
        self._logged: set[tuple] = set()

    def write(self, *entry: object) -> None:
        """Appends one line. If that fails, a folder beside the log says that the inputs are incomplete."""
        try:
            descriptor = os.open(self._log, os.O_WRONLY | os.O_APPEND)
            try:
                os.write(descriptor, ascii(entry).encode() + b"\n")
            finally:
                os.close(descriptor)
        except OSError:
            try:
                os.mkdir(self._log + ".incomplete")
            except OSError:
                pass  # It exists already, or this process has outlived its test.

    def _use(self, kind: str, name: str) -> None:
        if (kind, name) not in self._logged:
            self._logged.add((kind, name))
            self.write(kind, name)

    def _relative(self, path: str) -> str | None:
        """The name of an absolute path in the checkout, which is empty for the root."""
        path = os.path.normpath(path) + "/"
        if not path.startswith(self._root + "/") or "/__pycache__/" in path or "/node_modules/" in path:
            return None
        return path[len(self._root) + 1:-1]

    def _access(self, kind: str, path: object) -> None:
        if not isinstance(path, (str, bytes, os.PathLike)):
            return  # The descriptor was observed when it was opened.
        try:
            absolute = os.path.abspath(os.fsdecode(path))
        except FileNotFoundError:
            return  # The working directory has been deleted.
        if absolute in self._programs:
            self._use("program", absolute)
        elif (name := self._relative(absolute)) is not None:
            self._use(kind, name)

    def _mention(self, text: str, folder: str) -> list[str]:
        """Uses the programs, files and folders that the text names, and returns the files."""
        for program in self._programs:
            if program in text:
                self._use("program", program)
                text = text.replace(program, " ")
        files = []
        # The path of the checkout may itself contain separators.
        for word in text.replace(self._root, " \0").translate(_SEPARATORS).split():
            path = os.path.join(folder, word.replace("\0", self._root))
            if (name := self._relative(path)) is None:
                continue
            if word == "." and word not in text.split():
                continue  # It is part of an expression such as `.*`.
            if stat.S_ISREG(_mode(path)):
                self._use("file", name)
                files.append(path)
            elif stat.S_ISDIR(_mode(path)):
                self._use("pattern", os.path.join(name, "*"))
        return files

    def _script(self, path: str) -> None:
        """A shell script may read the pages that it names, or hide a Python script from this module."""
        with open(path, "rb") as file:
            if not file.readline(80).rstrip().endswith(b"sh"):
                return
            lines = os.fsdecode(file.read()).splitlines()
        for word in " ".join(line for line in lines if not line.startswith("#")).translate(_SEPARATORS).split():
            if word == "PYTHONPATH" or word.endswith(".md"):
                self._use("group", "pages")

    def _start(self, arguments: Sequence[str], folder: str | None, environment: Mapping | None) -> None:
        words = [os.fsdecode(word) for word in arguments]
        folder = os.path.abspath(os.fsdecode(folder or "."))
        variables = {os.fsdecode(name): os.fsdecode(value)
                     for name, value in (os.environ if environment is None else environment).items()}
        program = os.path.basename(words[0])
        if program == "git":
            if self._relative(folder) is not None or any(self._root in word for word in words):
                if not GIT_NAMES.isdisjoint(words):
                    self._use("names", "")
                elif GIT_HISTORY.isdisjoint(words):
                    self._use("pattern", "*")
            return
        # The shell looks for a program without a slash in PATH: `node` is not the folder of that name.
        files = self._mention(" ".join(words if "/" in words[0] else words[1:]), folder)
        for name, value in variables.items():
            if value != self._inherited.get(name) and name != VARIABLE:
                self._mention(value, "/")
        if program in SELF_CONTAINED and (words[0] in self._programs or not program.startswith("skein-")):
            return
        self._use("group", "code")
        for path in self._programs:
            self._use("program", path)
        for path in files:
            self._script(path)
        hidden = (VARIABLE not in variables or _FOLDER not in variables.get("PYTHONPATH", "").split(":")
                  or any(word.startswith("PYTHONPATH=") for word in words)
                  or any(os.path.basename(word).startswith(("env", "python")) and option in ("-i", "-I", "-E", "-S")
                         for word, option in zip(words, words[1:])))
        if files and hidden:
            self._use("group", "pages")

    def audit(self, event: str, arguments: tuple) -> None:
        if event == "open":
            if not arguments[2] & (os.O_WRONLY | os.O_TRUNC):
                self._access("file", arguments[0])
        elif event == "exec":  # A module that is loaded from its bytecode is not opened.
            if not (source := getattr(arguments[0], "co_filename", "<")).startswith("<"):
                self._access("file", source)
        elif event in ("os.listdir", "os.scandir"):
            if "importlib" not in sys._getframe(1).f_code.co_filename:
                self._access("listing", arguments[0] or ".")
            elif arguments[0] in sys.path:
                self._access("modules", arguments[0])
        elif event in ("os.symlink", "os.link", "ctypes.dlopen"):
            if arguments[0]:
                self._mention(os.fsdecode(arguments[0]), "/")
        elif event == "subprocess.Popen":
            executable, words, folder, environment = arguments
            self._start([executable, *words[1:]], folder, environment)
        elif event in ("os.exec", "os.posix_spawn"):
            self._start([arguments[0], *arguments[1][1:]], None, arguments[2])
        elif event == "os.system":
            self._start(["sh", arguments[0]], None, None)

    def observing(self, function: Callable) -> Callable:
        """Wraps a function that tests for a file, because those raise no audit event."""
        @functools.partial  # Like the original, this does not become a method when a class stores it.
        def wrapper(path: object, *arguments: object, **options: object) -> object:
            if options.get("dir_fd") is None:
                self._access("presence", path)
            return function(path, *arguments, **options)

        for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks, os.supports_effective_ids):
            if function in supported:
                supported.add(wrapper)
        return wrapper


if os.environ.get(VARIABLE):
    OBSERVER = Observer(*os.environ[VARIABLE].split(":"))
    sys.addaudithook(OBSERVER.audit)
    for _name in ("stat", "lstat", "access"):
        setattr(os, _name, OBSERVER.observing(getattr(os, _name)))
