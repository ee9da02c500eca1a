"""A Prometheus of a test's own: on loopback, with its files in one folder, ended with the test."""

import contextlib
import http.client
import json
import math
import pathlib
import subprocess
import urllib.parse
from typing import Any, Iterator, Sequence

from support.waits import poll_until

PATIENCE = 60  # seconds for what takes a few on a machine that is idle
INTERVAL = "1s"  # between two looks at a node, and at the rules

Labels = dict[str, str]
Sample = tuple[Labels, float]


class Prometheus:
    def __init__(self, port: int) -> None:
        self._port = port

    def get(self, path: str, **parameters: str) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=30)
        with contextlib.closing(connection):
            connection.request("GET", "%s?%s" % (path, urllib.parse.urlencode(parameters)))
            response = connection.getresponse()
            return response.status, response.read()

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError, http.client.HTTPException):
            return self.get("/-/ready")[0] == 200
        return False

    def ask(self, what: str, **parameters: str) -> Any:
        """The data of an answer of its API, which must not be an error."""
        status, text = self.get("/api/v1/" + what, **parameters)
        assert status == 200, "%s %s: %s" % (what, parameters, text.decode())
        return json.loads(text)["data"]

    def query(self, expression: str) -> list[Sample]:
        """What a panel would show: samples that are numbers."""
        found = [(one["metric"], float(one["value"][1])) for one in self.ask("query", query=expression)["result"]]
        return [sample for sample in found if not math.isnan(sample[1])]

    def await_data(self, expression: str) -> list[Sample]:
        return poll_until(lambda: self.query(expression), PATIENCE, "there is no data for %s" % expression, 0.2)

    def firing(self) -> set[str]:
        return {one["labels"]["alertname"] for one in self.ask("alerts")["alerts"] if one["state"] == "firing"}

    def rules(self) -> list[dict[str, Any]]:
        return [rule for group in self.ask("rules")["groups"] for rule in group["rules"]]


@contextlib.contextmanager
def prometheus(folder: pathlib.Path, port: int, targets: Sequence[tuple[int, Labels]],
               rules: Sequence[dict[str, Any]] = ()) -> Iterator[Prometheus]:
    """Looks at the HTTP ports of `targets`, whose series get those labels. JSON is YAML, too."""
    folder.mkdir()
    found = [{"targets": ["127.0.0.1:%d" % target], "labels": labels} for target, labels in targets]
    (folder / "rules.yml").write_text(json.dumps({"groups": [{"name": "rules", "rules": list(rules)}]}))
    (folder / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": INTERVAL, "scrape_timeout": INTERVAL, "evaluation_interval": INTERVAL},
        "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "skein", "static_configs": found}]}))
    with open(folder / "log", "wb") as log:
        running = subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                    "--web.listen-address=127.0.0.1:%d" % port],
                                   cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
    try:
        made = Prometheus(port)
        poll_until(lambda: made.is_ready() or running.poll() is not None, PATIENCE)
        assert running.poll() is None, (folder / "log").read_text()
        yield made
    finally:
        running.terminate()
        try:
            running.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            running.kill()
            running.wait()
