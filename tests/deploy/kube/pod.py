"""One pod: its network, its volumes, its containers from the first start to the end of the grace period."""

import json
import pathlib
import shutil
import signal
import subprocess
import threading
import time
import typing
from typing import Any

import container as containers
import probes
import volumes

if typing.TYPE_CHECKING:
    from machine import Machine

Object = dict[str, Any]

POD = {"automountServiceAccountToken", "enableServiceLinks", "terminationGracePeriodSeconds", "securityContext",
       "containers", "volumes", "affinity", "topologySpreadConstraints", "nodeSelector", "tolerations",
       "priorityClassName", "imagePullSecrets", "restartPolicy", "subdomain"}
FIRST_BACK_OFF = 10.0


class Pod:
    """Runs from its making on. `claims`: folders of volumes that outlive it, by name."""

    def __init__(self, machine: "Machine", name: str, template: Object, revision: str, service: str,
                 claims: dict[str, pathlib.Path]) -> None:
        self.name, self.revision, self.spec = name, revision, template["spec"]
        self.labels = template["metadata"].get("labels", {})
        containers.refuse_unknown(self.spec, POD, "pod " + name)
        self.address = machine.new_address()
        self.ready_since: float | None = None
        self.restarts = 0
        self.ending = threading.Event()
        self.gone = threading.Event()
        self.exit_codes: list[int] = []
        self._machine, self._service = machine, service
        self.folder = machine.folder / "pods" / ("%s-%s" % (name, self.address))
        self._ready = {one["name"]: False for one in self.spec["containers"]}
        self._running: dict[str, containers.Process] = {}
        self._mounts = dict(claims)
        for volume in self.spec.get("volumes", []):
            self._mounts[volume["name"]] = self.folder / "volumes" / volume["name"]
        threading.Thread(target=self._start, name=name, daemon=True).start()

    # ---- What it stands on

    def _start(self) -> None:
        self.folder.mkdir(parents=True)
        self._machine.connect(self.name, self.address, self.folder)
        for name, folder in self._mounts.items():
            folder.mkdir(parents=True, exist_ok=True)
            volumes.own(folder, self._group, 0o2775)
        self.refresh()
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n%s %s.%s.%s %s\n"
                                           % (self.address, self.name, self._service, self._machine.domain, self.name))
        for one in self.spec["containers"]:
            self._launch(one)

    @property
    def _group(self) -> int | None:
        return self.spec.get("securityContext", {}).get("fsGroup")

    def refresh(self) -> None:
        """Brings ConfigMaps and Secrets to what they say now."""
        for volume in self.spec.get("volumes", []):
            source = volume.get("configMap") or volume.get("secret")
            if source is None:
                containers.refuse_unknown(volume, {"name", "emptyDir"}, "volume " + volume["name"])
                continue
            kind, name = ("ConfigMap", source["name"]) if "configMap" in volume else ("Secret", source["secretName"])
            files = volumes.selected(source, self._machine.object(kind, name))
            if volumes.publish(self._mounts[volume["name"]], files, source.get("defaultMode", 0o644), self._group):
                self._machine.say("%s: volume %s has new files" % (self.name, volume["name"]))

    def _environment(self, container: Object) -> dict[str, str]:
        fields = {"metadata.name": self.name, "metadata.namespace": self._machine.namespace,
                  "status.podIP": self.address}
        found: dict[str, str] = {}
        for one in container.get("env", []):
            if "value" in one:
                found[one["name"]] = containers.expand(one["value"], found)
            elif "fieldRef" in one["valueFrom"]:
                found[one["name"]] = fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
            else:
                reference = one["valueFrom"]["secretKeyRef"]
                if reference.get("optional") and not self._machine.has("Secret", reference["name"]):
                    continue
                found[one["name"]] = volumes.content(self._machine.object("Secret", reference["name"]))[
                    reference["key"]].decode()
        return found

    # ---- Containers

    def _launch(self, container: Object) -> None:
        name = container["name"]
        environment = self._environment(container)
        files = self.folder / name
        words = [*self._machine.podman("run"), "--rm", "--pidfile", str(files) + ".pid", "--log-driver", "none",
                 "--name", "%s-%s-%d" % (self.folder.name, name, self.restarts), "--hostname", self.name, "--no-hosts",
                 "--network", "ns:/run/netns/" + self.folder.name, "--cgroup-parent", self._machine.cgroup,
                 "-v", "%s:/etc/resolv.conf:ro" % (self._machine.folder / "resolv.conf"),
                 "-v", "%s:/etc/hosts:ro" % (self.folder / "hosts"),
                 *containers.flags(container, self.spec, environment, self._mounts),
                 "--rootfs", "%s:O" % self._machine.image(container["image"]),
                 *(containers.expand(word, environment) for word in container["command"] + container.get("args", []))]
        process = containers.Process(words, pathlib.Path(str(files) + ".pid"), pathlib.Path(str(files) + ".log"),
                                     lambda ended: self._ended(container, ended))
        self._running[name] = process
        threading.Thread(target=self._probe, args=(container, process), daemon=True).start()

    def _ended(self, container: Object, process: containers.Process) -> None:
        self.exit_codes.append(process.code or 0)
        self._set_ready(container["name"], False, "ended with exit code %s" % process.code)
        if self.ending.is_set() or self.spec.get("restartPolicy") == "Never":
            return
        # At once the first time, then later and later.
        wait = FIRST_BACK_OFF * 2 ** (self.restarts - 1) if self.restarts else 0
        self.restarts += 1
        if not self.ending.wait(wait):
            self._launch(container)

    def _probe(self, container: Object, process: containers.Process) -> None:
        name = container["name"]

        def started(well: bool, fault: str) -> bool:
            if not well:
                self._machine.say("%s: %s has not started: %s" % (self.name, name, fault))
                process.signal(signal.SIGKILL)
            return False

        def alive(well: bool, fault: str) -> bool:
            if not well:
                self._machine.say("%s: %s is not alive: %s" % (self.name, name, fault))
                self._stop(container, process, time.monotonic() + self.grace)
            return well

        def ready(well: bool, fault: str) -> bool:
            self._set_ready(name, well, fault)
            return True

        if "startupProbe" in container:
            probes.watch(container["startupProbe"], container, self.address, process.over, started)
        if "livenessProbe" in container:
            threading.Thread(target=probes.watch, daemon=True,
                             args=(container["livenessProbe"], container, self.address, process.over, alive)).start()
        if "readinessProbe" in container:
            probes.watch(container["readinessProbe"], container, self.address, process.over, ready)
        else:
            self._set_ready(name, not process.over.is_set(), "")

    def _set_ready(self, name: str, ready: bool, why: str) -> None:
        if self._ready[name] == ready and not why.startswith("ended"):
            return
        self._ready[name] = ready
        everything = all(self._ready.values()) and not self.ending.is_set()
        self._machine.say("%s: %s %s" % (self.name, name, "is ready" if ready else "is not ready: " + why))
        with self._machine.changed:
            if (self.ready_since is not None) != everything:
                self.ready_since = time.monotonic() if everything else None
            self._machine.changed.notify_all()

    # ---- The end

    @property
    def grace(self) -> float:
        return float(self.spec.get("terminationGracePeriodSeconds", 30))

    def _stop(self, container: Object, process: containers.Process, deadline: float) -> None:
        """preStop, SIGTERM, and SIGKILL when the grace period is over."""
        hook = container.get("lifecycle", {}).get("preStop")
        if hook is not None:
            containers.refuse_unknown(hook, {"sleep"}, "preStop")
            process.over.wait(min(hook["sleep"]["seconds"], deadline - time.monotonic()))
        process.signal(signal.SIGTERM)
        if not process.over.wait(max(0.0, deadline - time.monotonic())):
            self._machine.say("%s: %s is killed: it has not ended in time" % (self.name, container["name"]))
            process.signal(signal.SIGKILL)
            process.over.wait()

    def end(self, grace: float | None = None) -> None:
        """Begins its end; `gone` is set when nothing of it is left. With a grace period of 0 it is killed."""
        if self.ending.is_set():
            return
        with self._machine.changed:
            self.ending.set()
            self.ready_since = None
            self._machine.changed.notify_all()
        self._machine.say("%s: is to end" % self.name)
        deadline = time.monotonic() + (self.grace if grace is None else grace)

        def finish() -> None:
            threads = [threading.Thread(target=self._stop, args=(one, self._running[one["name"]], deadline))
                       for one in self.spec["containers"] if one["name"] in self._running]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            self._machine.disconnect(self.folder.name)
            self._machine.say("%s: is gone, exit codes %s" % (self.name, json.dumps(self.exit_codes)))
            shutil.rmtree(self.folder / "volumes", ignore_errors=True)
            with self._machine.changed:
                self.gone.set()
                self._machine.changed.notify_all()

        threading.Thread(target=finish, daemon=True).start()

    def signal(self, container: str, number: signal.Signals) -> None:
        self._running[container].signal(number)

    def log(self) -> str:
        return "".join(path.read_text(errors="replace") for path in sorted(self.folder.glob("*.log")))


def run(*words: str, text: str | None = None) -> str:
    """A command that has to succeed."""
    done = subprocess.run(words, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError("%s: %s" % (" ".join(words), done.stdout.strip()))
    return done.stdout
