"""Refuses a start with settings that admit more than they did in release 0.2.0, or lack a needed store. Reads only.

The metadata tells what ran before: the feature level is that of the cluster's release, and a broker's registration has
the levels of the release that it last ran. A refused node does not register, so the next start is refused as well, and
the cluster cannot migrate.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Final, NoReturn

from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.image import Image
from raftkafka.model.errors import StartupError, StorageError, UnfitSettingsError
from raftkafka.model.rights import USER_PREFIX, AclPermission
from raftkafka.node.raft_contents import read
from raftkafka.ports.disk import Disk
from raftkafka.security.principals import changed_rules
from raftkafka.security.upgraded_names import is_new_host, is_new_user
from raftkafka.settings.tls import ClientAuth
from raftkafka.settings.values import Settings

_log = logging.getLogger("raftkafka.node")

_LEVEL_OF_0_2_0: Final = 4


def check_upgrade(settings: Settings, disk: Disk, raft_directory: str) -> None:
    """Check the stored metadata, before the node writes a file or opens a port. Raises UnfitSettingsError."""
    wider = _unaccepted(settings)
    if not wider and not settings.dropped_guards:
        return
    try:
        image = read(disk, raft_directory).image
    except StartupError, StorageError:
        return  # the node is new, or Raft reports the damage when it opens these files
    _check_dropped_guards(settings, image)
    own = image.brokers.get(settings.node_id)
    if wider and own is not None and own.features.highest <= _LEVEL_OF_0_2_0:
        _refuse("this node last ran", wider)


def check_cluster(settings: Settings, image: Image) -> None:
    """Check the current metadata, which is the first that a node with an empty disk sees. Raises UnfitSettingsError."""
    if not settings.object_store.is_enabled:
        for topic in (each for each in image.topics.values() if is_tiered(each.configs)):
            remedy = (
                "remove remote.log.storage.system.enable=false" if settings.object_store.url else "set object.store.url"
            )
            raise UnfitSettingsError(f"the topic {topic.name} is tiered, but this node has no object store; {remedy}")


def check_migration(settings: Settings, image: Image) -> None:
    """Check the metadata that is about to migrate, which a node with an empty disk lacked. Raises UnfitSettingsError."""
    _check_dropped_guards(settings, image)
    old = [node_id for node_id, each in image.brokers.items() if each.features.highest <= _LEVEL_OF_0_2_0]
    if old and (wider := _unaccepted(settings)):
        _refuse(f"node {min(old)} last ran", wider)
    if image.feature_level > _LEVEL_OF_0_2_0 or not settings.authorizer.enabled:
        return
    # Stored data must open, so this is no reason to refuse.
    grants = {(each.principal, each.host) for each in image.acls if each.permission_type == AclPermission.ALLOW}
    for principal, host in sorted(grants):
        if is_new_host(host) or is_new_user(principal.removeprefix(USER_PREFIX)):
            _log.warning(
                "an ACL allows %s from %s; it had no effect in release 0.2.0, and applies now", principal, host
            )


def _unaccepted(settings: Settings) -> list[str]:
    return [] if settings.allow_wider_access else list(dict.fromkeys(_wider_access(settings)))


def _refuse(evidence: str, wider: list[str]) -> NoReturn:
    raise UnfitSettingsError(
        f"{evidence} release 0.2.0 or earlier, and this node's settings may admit more now: {'. '.join(wider)}. "
        "Change them, or accept this with allow.wider.access.after.upgrade=true"
    )


def _check_dropped_guards(settings: Settings, image: Image) -> None:
    if settings.dropped_guards and 0 < image.feature_level <= _LEVEL_OF_0_2_0:
        raise UnfitSettingsError(
            "this cluster is from release 0.2.0 or earlier, and clients without a certificate would now get in: "
            f"{'. '.join(settings.dropped_guards)}. To let them in, set that key to none"
        )


def _wider_access(settings: Settings) -> Iterator[str]:
    yield from settings.wider_access
    for each in settings.network.connections_per_ip_overrides:
        if each.connections_max > settings.network.connections_per_ip_max:
            yield f"max.connections.per.ip.overrides now raises the limit of {each.host}"
    verifying = [tls for _, tls in settings.tls if tls.client_auth is not ClientAuth.NONE]
    for tls in verifying:
        # Imported on first use: the certificate library loads slowly.
        from raftkafka.adapters.tls.former_trust import trust_changes

        if gained := trust_changes(tls)[0]:
            yield gained
    if verifying and settings.authorizer.enabled:
        for tls in verifying:
            yield from changed_rules(tls.principal_mapping_rules)
        for principal in settings.authorizer.super_users:
            if is_new_user(principal.removeprefix(USER_PREFIX)):
                yield f"super.users: {principal} matched no certificate, and does now"
