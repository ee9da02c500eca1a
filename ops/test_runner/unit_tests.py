"""Runs the C++ tests. Those of a component are linked into one program (ops/bazel/component.bzl)."""

from toolchain import bazel

SIMULATOR = "//tests/sim:tests"


def _targets() -> list[str]:
    """A wildcard leaves out the components' programs, which are tagged `manual`."""
    return ["//...", *bazel.query("query", 'filter(":component_tests$", //...)')]


def _optimised_options(slow: bool) -> list[str]:
    return ["-c", "opt", *(["--config=slow"] if slow else [])]


def optimised(slow: bool) -> bazel.Counts:
    """All but the simulator, on the objects of the product's own build."""
    return bazel.test("unit", *_optimised_options(slow), "--test_tag_filters=-in_component",
                      "--", *_targets(), "-" + SIMULATOR)


def simulator(slow: bool) -> bazel.Counts:
    return bazel.test("sim", *_optimised_options(slow), SIMULATOR)


def sanitized(config: str, slow: bool) -> bazel.Counts:
    tags = "-in_component,threads" if config == "tsan" else "-in_component"
    return bazel.test(config, *bazel.sanitizer_options(config), "--test_tag_filters=" + tags,
                      *(["--config=slow", "--config=hot"] if slow else []), *_targets())
