"""Recognizes ACLs that no request can match. Pure.

The controller refuses to create them, and `rk lint` reports stored ones. Applying a command must not use these checks:
earlier releases stored such ACLs, and every release must build the same image from the same commands.
"""

from __future__ import annotations

import re
from typing import Final

from raftkafka.model.hosts import address_of, network_of
from raftkafka.model.rights import ANY_NAME, ANYWHERE, USER_PREFIX, AclBinding, AclResourceType, PatternType
from raftkafka.model.topics import SUBJECT_PREFIX

_TOPIC_NAME: Final = re.compile(r"[A-Za-z0-9._-]{1,249}")
_HOSTS: Final = "an IP address, a network such as 192.0.2.0/24 or 2001:db8::/32, or * for every address"


def why_idle(acl: AclBinding) -> str | None:
    """Why the ACL can never match, with the remedy, or None."""
    return _why_no_user(acl.principal) or _why_no_client(acl.host) or _why_no_topic(acl)


def _why_no_user(principal: str) -> str | None:
    if principal.startswith(USER_PREFIX):
        return None
    kind, _, name = principal.partition(":")
    remedy = f"write {USER_PREFIX}{name}" if kind.strip().lower() == "user" else "create one ACL for each user"
    return f"No client has the principal type '{kind}', only 'User': {remedy}"


def _why_no_client(host: str) -> str | None:
    if host == ANYWHERE or network_of(host) is not None:
        return None
    if "/" in host:
        return f"Invalid CIDR notation '{host}': use {_HOSTS}, and write IPv4 networks in IPv4 notation"
    address = address_of(host)
    if address is None:
        reason = "* cannot be part of a host" if ANYWHERE in host else "host names are not resolved"
        return f"The host '{host}' is not an IP address, and {reason}: use {_HOSTS}"
    if address.ip.is_unspecified or address.ip.is_multicast:
        return f"No client has the address '{host}': use {_HOSTS}"
    if address.zone and not (address.ip.is_link_local and re.fullmatch(r"[1-9][0-9]*", address.zone)):
        return f"Only a link-local address has a zone, which is the number of an interface: write {address.ip} for '{host}'"
    return None


def _why_no_topic(acl: AclBinding) -> str | None:
    name, is_literal = acl.resource_name, acl.pattern_type == PatternType.LITERAL
    if acl.resource_type != AclResourceType.TOPIC or _TOPIC_NAME.fullmatch(name) or (is_literal and name == ANY_NAME):
        return None
    if name.startswith(SUBJECT_PREFIX):
        is_idle = name == SUBJECT_PREFIX + ANY_NAME or (is_literal and name == SUBJECT_PREFIX)
        return f"'{name}' names no subject: the PREFIXED name {SUBJECT_PREFIX} is every subject" if is_idle else None
    if ANY_NAME in name:
        remedy = "use a PREFIXED pattern without *, or the LITERAL name * for every topic"
    else:
        remedy = "name one topic or prefix, in at most 249 ASCII letters, digits, dots, underscores and hyphens"
    return f"No topic name can {'be' if is_literal else 'begin with'} '{name}': {remedy}"
