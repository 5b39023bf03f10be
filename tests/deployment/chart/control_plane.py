"""A real Kubernetes API server with its controllers, and a small client for it. It needs a network of its own."""

from __future__ import annotations

import http.client
import json
import os
import secrets
import ssl
import subprocess
import threading
from pathlib import Path
from typing import Any, Final

from tests.deployment.chart.network import HUB
from tests.support.security.certificates import certify
from tests.support.waiting import wait_until

TOOLS: Final = ("helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager")
PORT: Final = 6443
PATIENCE_S: Final = 120.0
POLL_S: Final = 0.5
"""For conditions that start a process or open connections: the pods need the processor."""

_CONTROLLERS: Final = "statefulset,job,serviceaccount,root-ca-cert-publisher,pvc-protection,garbagecollector,disruption"


class Api:
    """An administrator's client. Each thread has its own connection."""

    def __init__(self, authority: Path, token: str) -> None:
        self._context = ssl.create_default_context(cafile=authority)
        self._context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self._token = token
        self._own = threading.local()

    def call(self, method: str, path: str, body: object = None) -> Any:
        """The response, or None if the object does not exist or has been replaced."""
        if not hasattr(self._own, "connection"):
            self._own.connection = http.client.HTTPSConnection(HUB, PORT, context=self._context, timeout=60)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        for last in (False, True):
            try:
                self._own.connection.request(method, path, None if body is None else json.dumps(body), headers)
                response = self._own.connection.getresponse()
                break
            except OSError:
                # The server closes idle connections.
                self._own.connection.close()
                if last:
                    raise
        content = response.read()
        if response.status in (404, 409):
            return None
        assert response.status < 300, f"{method} {path}: {response.status} {content.decode()}"
        return json.loads(content)

    def get(self, path: str) -> Any:
        return self.call("GET", path)

    def create_namespace(self, name: str) -> None:
        """A namespace that admits only pods of the Pod Security level `restricted`."""
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        wait_until(
            lambda: self.get(f"/api/v1/namespaces/{name}/serviceaccounts/default"),
            "the default service account",
            timeout_s=PATIENCE_S,
        )


def start_control_plane(directory: Path) -> Api:
    """Start the servers, and point kubectl and Helm to them. They end with the namespace of their processes."""
    directory.mkdir()
    token, key, authority = secrets.token_hex(16), directory / "accounts.key", directory / "apiserver.crt"
    key.write_bytes(certify("accounts", with_rsa=True).key_pem)
    (directory / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
    configuration = {
        "clusters": [{"name": "it", "cluster": {"server": f"https://{HUB}:{PORT}", "certificate-authority": str(authority)}}],
        "users": [{"name": "it", "user": {"token": token}}],
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "current-context": "it",
    }  # fmt: skip
    (directory / "kubeconfig").write_text(json.dumps(configuration))
    (directory / "kubeconfig").chmod(0o600)
    for name in [each for each in os.environ if each.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ.update(KUBECONFIG=str(directory / "kubeconfig"), HOME=str(directory))

    def start(program: str, *flags: str) -> subprocess.Popen[bytes]:
        with (directory / f"{program}.log").open("wb") as log:
            return subprocess.Popen([program, *[f"--{each}" for each in flags]], stdout=log, stderr=log)

    start("etcd", f"data-dir={directory}/etcd", "unsafe-no-fsync")
    server = start(
        "kube-apiserver",
        "etcd-servers=http://127.0.0.1:2379",
        f"cert-dir={directory}",
        f"bind-address={HUB}",
        f"advertise-address={HUB}",
        f"secure-port={PORT}",
        f"token-auth-file={directory}/tokens.csv",
        "authorization-mode=RBAC",
        "service-account-issuer=tests",
        f"service-account-key-file={key}",
        f"service-account-signing-key-file={key}",
        "service-cluster-ip-range=10.96.0.0/24",
        "enable-priority-and-fairness=false",
    )

    def answers() -> Api | None:
        assert server.poll() is None, (directory / "kube-apiserver.log").read_text()
        try:
            api = Api(authority, token)
            return api if api.get("/apis/rbac.authorization.k8s.io/v1/clusterroles/view") else None
        except OSError, AssertionError:
            return None

    api: Api = wait_until(answers, "the API server", timeout_s=PATIENCE_S, poll_s=POLL_S)
    start(
        "kube-controller-manager",
        f"kubeconfig={directory}/kubeconfig",
        f"root-ca-file={authority}",
        f"controllers={_CONTROLLERS}",
        "leader-elect=false",
        "secure-port=0",
    )
    for kind in ("ServiceMonitor", "PrometheusRule"):
        api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", _definition(kind))
        wait_until(
            lambda kind=kind: kind in str(api.get("/apis/monitoring.coreos.com/v1")),
            f"the kind {kind}",
            timeout_s=PATIENCE_S,
        )
    return api


def _definition(kind: str) -> dict[str, Any]:
    """A kind of the Prometheus operator, with only those of its fields that the chart uses."""

    def fields(*texts: str, **others: Any) -> dict[str, Any]:
        return {"type": "object", "properties": {**dict.fromkeys(texts, text), **others}}

    def many(items: dict[str, Any]) -> dict[str, Any]:
        return {"type": "array", "items": items}

    text = {"type": "string"}
    labels, key = {"type": "object", "additionalProperties": text}, fields("name", "key")
    endpoint = fields(
        *("port", "path", "scheme", "interval"),
        tlsConfig=fields("serverName", ca=fields(secret=key)),
        basicAuth=fields(username=key, password=key),
        relabelings=many(fields("action", "targetLabel", "replacement", sourceLabels=many(text))),
    )
    rule = fields("alert", "record", "expr", "for", labels=labels, annotations=labels)
    spec = {
        "ServiceMonitor": fields(selector=fields(matchLabels=labels), endpoints=many(endpoint)),
        "PrometheusRule": fields(groups=many(fields("name", rules=many(rule)))),
    }[kind]
    plural, group = f"{kind.lower()}s", "monitoring.coreos.com"
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": fields(spec=spec)}}
    return {
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [version],
        },
    }
