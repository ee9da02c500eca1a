"""A release that Helm only renders."""

import json

import pytest

from kubernetes.cluster import Object, image_values
from kubernetes.namespace import Namespace
from kubernetes.release import Release, flags


class AppliedRelease(Release):
    """Uses nothing but `helm template` and `kubectl apply`."""

    def __init__(self, namespace: Namespace) -> None:
        super().__init__(namespace)
        self.given: Object = {}
        self.image = namespace.cluster.image

    def values(self) -> Object:
        defaults = pytest.importorskip("yaml").safe_load((self.chart / "values.yaml").read_text())
        return {**defaults, **self.given, "auth": defaults["auth"] | self.given.get("auth", {})}

    def render(self, *options: str) -> str:
        return self.namespace.helm("template", self.name, self.chart, *options, *flags((*image_values(self.image),)),
                                   *("--values=%s" % file for file in self.namespace.cluster.values_files),
                                   *("--set-json=%s=%s" % (name, json.dumps(one)) for name, one in self.given.items()))

    def apply(self, wait: bool = True, **values: object) -> None:
        """Each argument replaces a top-level value. kubectl is not told the namespace."""
        self.given.update(values)
        self.namespace.cluster.kubectl("apply", "--filename=-", stdin=self.render())
        if wait:
            self.namespace.kubectl("rollout", "status", "deployment/%s-controller" % self.service, "--timeout=9m")
            self.access.password = self.access.password or self.stored_password()
            self.settle()
