"""The chart, sets of values for it, and Helm's rendering of them."""

from __future__ import annotations

import json
import subprocess
from typing import Any, Final

import yaml

from tests.support.paths import ROOT

CHART: Final = ROOT / "deploy" / "chart"
RELEASE: Final = "raftkafka"

MONITORED: Final = {"serviceMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}}
SECURE: Final = {
    "tls": {"existingSecret": "tls"},
    "users": {"existingSecret": "users", "superUsers": ["admin"]},
    "clusterSecret": {"existingSecret": "ours", "key": "shared"},
    "racks": {"enabled": True},
    "external": {"enabled": True},
    "schemaRegistry": {"enabled": True},
    "metrics": {**MONITORED, "user": "prometheus"},
}
VALUES: Final[dict[str, dict[str, Any]]] = {
    "default": {},
    "one": {"replicas": 1, "antiAffinity": "none", "podDisruptionBudget": {"enabled": False}, "metrics": MONITORED},
    "secure": SECURE,
    "only-tls": {"replicas": 2, "tls": {"existingSecret": "tls"}, "racks": {"enabled": True, "readNodes": False}},
    "only-users": {"users": {"existingSecret": "users"}, "metrics": MONITORED},
    "large": {
        "replicas": 12,
        "voters": 5,
        "schemaRegistry": {"enabled": True, "port": 80},
        "fullnameOverride": "k" * 45,
        "image": {"repository": "team/raftkafka", "digest": f"sha256:{'0' * 64}"},
        "imagePullSecrets": [{"name": "pull"}],
        "config": {"log.retention.bytes": 50_000_000_000, "log.cleanup.policy": ["compact", "delete"]},
        "objectStore": {"url": "s3://history/kafka", "region": "eu-west-1", "existingSecret": "store"},
        "serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/kafka"}},
        "persistence": {"size": "1Ti", "storageClass": "fast"},
        "external": {
            "enabled": True,
            "allowAnonymous": True,
            "type": "LoadBalancer",
            "host": "kafka-{id}.example.com",
            "sourceRanges": ["192.0.2.0/24"],
            "annotations": {"example.com/name": "kafka-{id}.example.com"},
        },
        "antiAffinity": "required",
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "kafka", "operator": "Exists"}],
        "priorityClassName": "important",
        "podLabels": {"team": "streams"},
        "podAnnotations": {"example.com/owner": "streams"},
        "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
        "extraEnv": [{"name": "TZ", "value": "UTC"}],
        "extraVolumes": [{"name": "more", "secret": {"secretName": "more"}}],
        "extraVolumeMounts": [{"name": "more", "mountPath": "/etc/more"}],
    },
}


def run(*command: str, text: str = "") -> str:
    """The output of a command that reads `text`. If it fails, raises AssertionError with its messages."""
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{' '.join(command)} ends with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


def helm(verb: str, values: dict[str, Any], *options: str) -> str:
    return run("helm", verb, RELEASE, str(CHART), "--values", "-", *options, text=json.dumps(values))


def rendered(values: dict[str, Any], *options: str) -> list[dict[str, Any]]:
    return [each for each in yaml.safe_load_all(helm("template", values, *options)) if each]


def the(kind: str, manifests: list[dict[str, Any]]) -> dict[str, Any]:
    (found,) = [each for each in manifests if each["kind"] == kind]
    return found
