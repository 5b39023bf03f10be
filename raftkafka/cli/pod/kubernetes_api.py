"""Reads one object from the Kubernetes API, with the pod's service account. Layer 5."""

from __future__ import annotations

import http.client
import json
import ssl
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from raftkafka.model.errors import RaftKafkaError

_ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_TIMEOUT_S: Final = 10.0


class KubernetesError(RaftKafkaError):
    """`status` is the HTTP status, or 0 if there was no response."""

    def __init__(self, path: str, reason: str, status: int = 0) -> None:
        super().__init__(f"cannot read {path} from the Kubernetes API: {reason}")
        self.status = status


def read_object(path: str, environment: Mapping[str, str]) -> Any:
    """The JSON document at `path`. Raises KubernetesError."""
    host, port = environment.get("KUBERNETES_SERVICE_HOST"), environment.get("KUBERNETES_SERVICE_PORT", "443")
    if not host:
        raise KubernetesError(path, "KUBERNETES_SERVICE_HOST is not set")
    try:
        token = (_ACCOUNT / "token").read_text(encoding="ascii").strip()
        context = ssl.create_default_context(cafile=_ACCOUNT / "ca.crt")
        # The authorities of older clusters lack extensions that Python 3.13 demands.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        connection = http.client.HTTPSConnection(host, int(port), timeout=_TIMEOUT_S, context=context)
        try:
            connection.request("GET", path, headers={"Authorization": f"Bearer {token}", "Accept": "application/json"})
            response = connection.getresponse()
            if response.status != http.client.OK:
                raise KubernetesError(path, f"{response.status} {response.reason}", response.status)
            return json.load(response)
        finally:
            connection.close()
    except (OSError, ValueError, http.client.HTTPException) as error:
        raise KubernetesError(path, str(error)) from error
