"""Enables encryption and client authentication on listeners that other hosts can reach. Pure."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.operations.repair.nodes import Node
from raftkafka.settings.parsers import split_list
from raftkafka.settings.values import Listener

SUPER_USER: Final = "User:admin"
AUTHORIZER: Final = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
_PLAIN: Final = "PLAINTEXT"
_PROTECTED: Final = "SASL_SSL"
_MAP: Final = "listener.security.protocol.map"


def protect(node: Node, certificates: str) -> None:
    """`certificates` is the directory, on every node, with the node's certificate and the CA certificate."""
    draft = node.draft
    node.listeners = [_renamed(each) for each in node.listeners]
    node.advertised = [_renamed(each) for each in node.advertised]
    for key in ("inter.broker.listener.name", "security.inter.broker.protocol"):
        if (draft.value(key) or "").upper() == _PLAIN:
            draft.put(key, _PROTECTED, "brokers connect there as well")
    controllers = [each.name for each in node.controllers] or ["CONTROLLER"]
    protocols = {each.name: _PROTECTED for each in node.listeners} | dict.fromkeys(controllers, "SSL")
    given = [
        each for each in split_list(draft.value(_MAP) or "") if each.partition(":")[0].strip().upper() not in protocols
    ]
    why = "other hosts reach these listeners, so they encrypt, and clients log in"
    draft.put(
        _MAP, ",".join([*given, *[f"{name}:{each}" for name, each in protocols.items()]]), why, beside="listeners"
    )
    for key, value, reason in (
        (
            "ssl.keystore.location",
            f"{certificates}/node-{node.node_id}.pem",
            "the node's own certificate, with its key",
        ),
        ("ssl.truststore.location", f"{certificates}/ca.pem", "the cluster's certificate authority"),
        *[
            (f"listener.name.{name.lower()}.ssl.client.auth", "required", "only nodes connect there")
            for name in controllers
        ],
        ("authorizer.class.name", AUTHORIZER, "a user may do what access control lists allow"),
        ("super.users", SUPER_USER, "has all permissions and grants them to other users"),
    ):
        if not draft.value(key):
            draft.put(key, value, reason, beside=_MAP)


def _renamed(listener: Listener) -> Listener:
    return replace(listener, name=_PROTECTED) if listener.name == _PLAIN else listener
