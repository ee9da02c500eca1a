"""Other charts than that of the checkout: released ones, and parents that depend on one."""

import json
import pathlib
import shutil
import subprocess
from typing import Any

from kubernetes.release import CHART
from programs import ROOT


def released_chart(folder: pathlib.Path, commit: str) -> pathlib.Path:
    subprocess.run(["git", "archive", "--output=%s" % (folder / "chart.tar"), "--prefix=skein/",
                    "%s:%s" % (commit, CHART.relative_to(ROOT))], cwd=ROOT, check=True)
    subprocess.run(["tar", "-xf", "chart.tar"], cwd=folder, check=True)
    return folder / "skein"


def parent_chart(folder: pathlib.Path, values: dict[str, Any], chart: pathlib.Path = CHART) -> pathlib.Path:
    """Has a conditional dependency for each section of `values`, which is its alias."""
    shutil.copytree(chart, folder / "charts" / "skein")
    dependencies = [{"name": "skein", "version": "*", "alias": name, "condition": name + ".enabled"}
                    for name in values if name != "global"]
    (folder / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "app", "version": "1.0.0",
                                                   "dependencies": dependencies}))
    (folder / "values.yaml").write_text(json.dumps(values))
    return folder
