"""The part of `rk lint` that checks stored ACLs and quotas, and `super.users`.

It reads the metadata from the directories that a settings file names. It takes no lock and writes nothing, so the node
may be running, also in an earlier release.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from typing import Final

from raftkafka.adapters.system.surroundings import OsSurroundings
from raftkafka.metadata.idle_acls import why_idle
from raftkafka.metadata.image import Image
from raftkafka.model.errors import StartupError, StorageError
from raftkafka.model.rights import USER_PREFIX, AclBinding, AclPermission
from raftkafka.operations.access_text import sentence
from raftkafka.security.upgraded_names import is_misspelt_subject, is_new_host, is_new_user
from raftkafka.settings.files.findings import Finding, Level
from raftkafka.settings.files.reading import Reading
from raftkafka.settings.values import Settings

READS_MAX: Final = 3
"""A running node can replace its snapshot and journal between two reads."""

_CHANGE: Final = "has no effect in release 0.2.0, and applies from 0.3.0 on"
_MISSPELT: Final = "no certificate has this name: write it as the audit log shows it, such as CN=alice,O=Example"


def lint_acls(contents: Mapping[str, bytes]) -> list[Finding]:
    """The findings for these files. The nodes of a cluster store the same ACLs, so each is reported only once."""
    found: list[Finding] = []
    said: set[tuple[str, str]] = set()
    for file, content in contents.items():
        reading = Reading(content, source=file, overrides={}, surroundings=OsSurroundings(), is_elsewhere=True)
        found += [
            Finding(file=file, line=reading.found["super.users"].line, level=Level.WARNING, text=text)
            for text in _of_super_users(reading.settings)
        ]
        is_enforced = reading.settings.authorizer.enabled
        try:
            image = _stored(reading.settings)
        except (StartupError, StorageError, OSError) as error:
            level = Level.WARNING if is_enforced else Level.NOTE
            found.append(Finding(file=file, line=0, level=level, text=f"the stored ACLs are not checked: {error}"))
            continue
        if image is None:
            if is_enforced:
                text = "the stored ACLs are not checked: this node has no metadata on this machine"
                found.append(Finding(file=file, line=0, level=Level.NOTE, text=text))
            continue
        for text in sorted([*[text for acl in image.acls for text in _of_acl(acl)], *_of_quotas(image)]):
            if (image.cluster_id, text) not in said:
                said.add((image.cluster_id, text))
                found.append(Finding(file=file, line=0, level=Level.WARNING, text=text))
    return found


def _stored(settings: Settings) -> Image | None:
    """None if the directories have no Raft files."""
    from raftkafka.adapters.disk.os_disk import OsDisk
    from raftkafka.node.raft_contents import read
    from raftkafka.node.raft_files import raft_path, with_raft_files

    # The journal of a running node can end in a partial write. The reader would log that it cuts the file.
    log = logging.getLogger("raftkafka.raft")
    was_disabled, log.disabled = log.disabled, True
    try:
        with closing(OsDisk()) as disk:
            if not with_raft_files(settings, disk):
                return None
            for _ in range(READS_MAX - 1):
                with suppress(StartupError, StorageError):
                    return read(disk, raft_path(settings, disk)).image
            return read(disk, raft_path(settings, disk)).image
    finally:
        log.disabled = was_disabled


def _of_acl(acl: AclBinding) -> Iterator[str]:
    subject = f"the stored {AclPermission(acl.permission_type).name} '{sentence(acl)}'"
    user = acl.principal.removeprefix(USER_PREFIX)
    if (why := why_idle(acl)) is not None:
        yield f"{subject} can never match. {why}"
    elif is_new_host(acl.host) or is_new_user(user):
        yield f"{subject} {_CHANGE}: remove it before the upgrade if that is not intended"
    elif is_misspelt_subject(user):
        yield f"{subject} probably never matches, because {_MISSPELT}"
    elif "*" in user and user != "*":
        yield f"{subject} probably never matches: * means every user only in User:*"


def _of_super_users(settings: Settings) -> Iterator[str]:
    for principal in settings.authorizer.super_users:
        user = principal.removeprefix(USER_PREFIX)
        if is_new_user(user):
            yield f"super.users: {principal} {_CHANGE}"
        elif is_misspelt_subject(user):
            yield f"super.users: {principal} probably never matches, because {_MISSPELT}"


def _of_quotas(image: Image) -> Iterator[str]:
    for address in filter(is_new_host, image.ip_rates):
        yield f"the stored quota of the address {address} {_CHANGE}"
    for user in filter(is_new_user, {each.user or "" for each in image.client_quotas}):
        yield f"the stored quota of the user {user} {_CHANGE}"
