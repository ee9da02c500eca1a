"""As much of Kubernetes' API as `lookup` in a chart asks for: objects that are there, by name."""

import contextlib
import http.server
import json
import re
import threading
from typing import Any, Iterator

Object = dict[str, Any]

KINDS = {"v1": ("ConfigMap", "Secret", "Service", "Pod"), "apps/v1": ("StatefulSet",), "batch/v1": ("Job",),
         "policy/v1": ("PodDisruptionBudget",), "networking.k8s.io/v1": ("NetworkPolicy",)}


def plural(kind: str) -> str:
    return re.sub("ys$", "ies", kind.lower() + "s")


def root(version: str) -> str:
    return ("/apis/" if "/" in version else "/api/") + version


def pages(objects: list[Object], namespace: str) -> dict[str, Object]:
    """What is known of kinds, and each object at its place."""
    groups = [{"name": version.split("/")[0], "versions": [{"groupVersion": version, "version": "v1"}],
               "preferredVersion": {"groupVersion": version, "version": "v1"}} for version in KINDS if "/" in version]
    found: dict[str, Object] = {
        "/version": {"major": "1", "minor": "33", "gitVersion": "v1.33.0"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
        "/apis": {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups},
    }
    for version, kinds in KINDS.items():
        found[root(version)] = {
            "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version,
            "resources": [{"name": plural(kind), "singularName": kind.lower(), "namespaced": True, "kind": kind,
                           "verbs": ["get", "list"]} for kind in kinds]}
    for one in objects:
        found["%s/namespaces/%s/%s/%s" % (root(one["apiVersion"]), namespace, plural(one["kind"]),
                                          one["metadata"]["name"])] = one
    return found


@contextlib.contextmanager
def serve(objects: list[Object], namespace: str) -> Iterator[str]:
    """The address of a server, on this machine, that has these objects."""
    known = pages(objects, namespace)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            path = self.path.split("?")[0]
            answer = known.get(path, {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound",
                                      "code": 404, "message": path + " not found"})
            body = json.dumps(answer).encode()
            self.send_response(200 if path in known else 404)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any) -> None:
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield "http://127.0.0.1:%d" % server.server_port
    finally:
        server.shutdown()
        server.server_close()
