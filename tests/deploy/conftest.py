"""Fixtures of the tests that render the chart, and of those that install it on Kubernetes."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
from typing import Any, Callable, Generator, Iterator

import pytest

from debian_root import binaries, clean, installed, packages, system  # noqa: F401
from kubernetes import local, tools
from kubernetes.cluster import Cluster, Failed
from kubernetes.namespace import Namespace
from kubernetes.release import WITH_HOOKS, Release
from programs import PROGRAMS

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CHART = ROOT / "deploy" / "helm" / "skein"
Objects = list[dict[str, Any]]
NAMESPACES: list[Namespace] = []  # that exist now


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("kubernetes").addoption
    add("--kubeconfig", type=pathlib.Path, metavar="FILE", help="use its current context instead of a local cluster")
    add("--image", metavar="REPOSITORY:TAG", help="with --kubeconfig: the Skein image")
    add("--client-image", default="docker.io/library/python:3.11-slim", metavar="IMAGE",
        help="with --kubeconfig: an image with Python 3.10 or later (%(default)s)")
    add("--chart-values", type=pathlib.Path, metavar="FILE", help="further values of every release")
    add("--cluster-state", type=pathlib.Path, metavar="DIR", help="use the cluster that `kubernetes/up DIR` started")


def pytest_configure(config: pytest.Config) -> None:
    kubeconfig, image, values, state = (config.getoption(name, None)
                                        for name in ("kubeconfig", "image", "chart_values", "cluster_state"))
    if (kubeconfig is None) != (image is None):
        raise pytest.UsageError("--kubeconfig and --image must be given together")
    if image is not None and not re.fullmatch(r"[^@\s]+:\w[\w.-]*", image):
        raise pytest.UsageError("--image=%s: expected REPOSITORY:TAG" % image)
    if kubeconfig and state:
        raise pytest.UsageError("--kubeconfig and --cluster-state exclude each other")
    for file in (kubeconfig, values, state and state / "ready"):
        if file and not file.is_file():
            raise pytest.UsageError("%s is not a file" % file)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport() -> Generator[None, Any, None]:
    report = (yield).get_result()
    if report.failed:
        for one in NAMESPACES:
            with contextlib.suppress(Failed):
                report.sections.append(("namespace " + one.name, one.describe()))


@pytest.fixture(scope="session")
def helm() -> Callable[..., "subprocess.CompletedProcess[str]"]:
    """helm(*words) runs helm to its end."""
    program = tools.find("helm")
    if program is None:
        pytest.skip(tools.MISSING % "helm")

    def call(*words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([str(program), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=60, check=False, env={**os.environ, "KUBECONFIG": os.devnull})

    return call


@pytest.fixture(scope="session")
def render(helm: Callable[..., "subprocess.CompletedProcess[str]"]) -> Callable[..., Objects]:
    """render("name=value", ...) gives the objects of release `kv` in namespace `shop`."""
    yaml = pytest.importorskip("yaml", reason="python3-yaml is not here: run ops/install deploy")

    def call(*values: str) -> Objects:
        done = helm("template", "kv", str(CHART), "--namespace", "shop", WITH_HOOKS,
                    *("--set=" + value for value in values))
        assert done.returncode == 0, done.stderr
        return [one for one in yaml.safe_load_all(done.stdout) if one is not None]

    return call


@pytest.fixture(scope="session")
def node(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """A copy of the node's binary, which may be built anew while tests run."""
    binary = pathlib.Path(os.environ.get("SKEIN_NODE") or ROOT / "bazel-bin" / "node" / "skein-node")
    if not binary.exists():
        pytest.skip("no node is built: run `ops/test --only deploy`, or name a binary in SKEIN_NODE")
    return pathlib.Path(shutil.copy(binary, tmp_path_factory.mktemp("node") / "skein-node"))


@pytest.fixture(scope="session")
def kubernetes(pytestconfig: pytest.Config) -> Iterator[Cluster]:
    """The cluster of --kubeconfig, or else a local one."""
    option = pytestconfig.getoption
    with contextlib.ExitStack() as stack:
        if option("kubeconfig", None):
            cluster = Cluster(option("kubeconfig").resolve(), option("image"), option("client_image"))
            cluster.kubectl("config", "view", "--minify")  # Without a current context, kubectl would try localhost.
        else:
            programs = {name: pathlib.Path(path) for name, path in PROGRAMS.items()}
            if reason := local.obstacle():
                pytest.skip(reason + "; or use --kubeconfig and --image")
            if missing := [str(path) for path in programs.values() if not path.exists()]:
                pytest.skip("%s is not built: run ops/test --only build" % missing[0])
            state = option("cluster_state", None) or stack.enter_context(local.started())
            cluster = local.LocalCluster(state.resolve(), programs)
        if option("chart_values", None):
            cluster.values_files.append(option("chart_values").resolve())
        yield cluster


@pytest.fixture(scope="session")
def local_cluster(kubernetes: Cluster) -> local.LocalCluster:
    if not isinstance(kubernetes, local.LocalCluster):
        pytest.skip("needs access to the node (signals, mounts or images), which --kubeconfig does not give")
    return kubernetes


@contextlib.contextmanager
def new_namespace(cluster: Cluster) -> Iterator[Namespace]:
    made = Namespace(cluster)
    NAMESPACES.append(made)
    try:
        yield made
    finally:
        NAMESPACES.remove(made)
        made.delete()


@pytest.fixture
def make_namespace(kubernetes: Cluster) -> Iterator[Callable[[], Namespace]]:
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(new_namespace(kubernetes))


@pytest.fixture
def namespace(make_namespace: Callable[[], Namespace]) -> Namespace:
    return make_namespace()


@pytest.fixture
def release(namespace: Namespace) -> Release:
    """Release `kv`, not yet installed."""
    return Release(namespace)


@pytest.fixture(scope="class")
def shared_release(kubernetes: Cluster) -> Iterator[Release]:
    """As `release`, for all tests of a class."""
    with new_namespace(kubernetes) as made:
        yield Release(made)
