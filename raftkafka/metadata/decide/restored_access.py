"""Decides which users and ACLs a restore of everything brings back. Pure.

Invariant: unless the operator asks for it, a restore grants nothing that is known to have been revoked after its restore point.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from raftkafka.metadata.image import Image
from raftkafka.model.rights import AclPermission
from raftkafka.model.slices import sliced


def without_revoked(saved: Image, later: Sequence[Image]) -> Image:
    """The saved metadata with only the access that the same cluster's `later` images still give. May pause.

    A user gets the newest password. Denials only take access away, so those of all images apply.
    """
    credentials = dict(saved.credentials)
    acls = dict(saved.acls)
    for image in later:
        credentials = {key: image.credentials[key] for key in sliced(credentials) if key in image.credentials}
        kept = [each for each in sliced(acls) if each in image.acls or each.permission_type == AclPermission.DENY]
        denials = [each for each in sliced(image.acls) if each.permission_type == AclPermission.DENY]
        acls = dict.fromkeys([*kept, *denials])
    return replace(saved, credentials=credentials, acls=acls)


def later_images(image: Image, prefix: str, newest: Image) -> list[Image]:
    """What is known of the cluster with this `prefix`, oldest first. `newest` is the metadata of its last restore point.

    A cluster that restores its own backup also knows the changes of the last seconds.
    """
    return [newest, image] if prefix == image.claim.prefix else [newest]
