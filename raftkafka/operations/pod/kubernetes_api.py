"""Calls the Kubernetes API, with the pod's service account."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Mapping
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from raftkafka.client.http_request import HttpLimits, HttpRequest, HttpResponse, origin, send_blocking, trusting
from raftkafka.model.errors import RaftKafkaError

_ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_LIMITS: Final = HttpLimits(total_s=60.0, wait_s=10.0, response_bytes=64 << 20)


class KubernetesError(RaftKafkaError):
    """A failed Kubernetes request. `status` is the HTTP status, or 0 if no response says anything about the object."""

    def __init__(self, path: str, reason: str, status: int = 0) -> None:
        super().__init__(f"the request for {path} to the Kubernetes API has failed: {reason}")
        self.status = status


def read_object(path: str, environment: Mapping[str, str]) -> Any:
    """The JSON document at `path`. Raises KubernetesError."""
    return call("GET", path, environment)


def call(method: str, target: str, environment: Mapping[str, str], body: object = None, kind: str = "json") -> Any:
    """The JSON response. `kind` is the media subtype of the body. Raises KubernetesError."""
    path = target.partition("?")[0]
    host, port = environment.get("KUBERNETES_SERVICE_HOST"), environment.get("KUBERNETES_SERVICE_PORT", "443")
    if not host:
        raise KubernetesError(path, "KUBERNETES_SERVICE_HOST is not set")
    try:
        token = (_ACCOUNT / "token").read_text(encoding="ascii").strip()
        context = trusting(_ACCOUNT / "ca.crt")
        request = HttpRequest(
            url=origin("https", host, int(port)) + target,
            method=method,
            headers=(
                ("Authorization", f"Bearer {token}"),
                ("Accept", "application/json"),
                ("Content-Type", f"application/{kind}"),
            ),
            body=None if body is None else json.dumps(body).encode(),
            tls=context,
        )
        response = send_blocking(request, _LIMITS)
        # The kubelet may not renew the token of a stopping pod. That must not look like a deleted account.
        if response.status == HTTPStatus.UNAUTHORIZED and has_expired(token, time.time()):
            raise KubernetesError(path, "the pod's token has expired")
        if response.status not in (HTTPStatus.OK, HTTPStatus.ACCEPTED):
            raise KubernetesError(path, f"{response.status} {_message(response)}", response.status)
        return json.loads(response.body)
    except (OSError, ValueError) as error:
        raise KubernetesError(path, str(error)) from error


def has_expired(token: str, now_s: float) -> bool:
    try:
        return bool(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"] <= now_s)
    except ValueError, LookupError:
        return False


def _message(response: HttpResponse) -> str:
    try:
        return str(json.loads(response.body)["message"])
    except ValueError, KeyError, TypeError:
        return response.reason
