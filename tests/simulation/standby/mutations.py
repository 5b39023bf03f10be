"""Deliberate bugs in what links remember and report."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import Any

from raftkafka.metadata.applying import mirroring
from raftkafka.metadata.decide import acls
from raftkafka.model.source_rights import SourceAcls
from raftkafka.services.links.controller.metadata import acl_quota_messages
from raftkafka.services.links.controller.metadata.acls_and_quotas import AclsAndQuotas
from raftkafka.services.links.controller.status import standstills
from raftkafka.services.links.controller.status.lag import Progress
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.standby.scenario import SCENARIO


def hide_the_copies() -> Bug:
    """A source does not say which of its ACLs it has copied from the cluster that asks."""
    return _replaced(acls, "copies_of", lambda _: lambda image, cluster_id: ())


def remove_what_the_source_lacks() -> Bug:
    """A link also removes the ACLs that its source has never had."""

    def make(original: Any) -> Any:
        def planned(self: AclsAndQuotas, image: Any, theirs: Any) -> Any:
            if isinstance(theirs, SourceAcls):
                theirs = replace(theirs, inherited=dict.fromkeys(image.acls))
            return original(self, image, theirs)

        return planned

    return _replaced(AclsAndQuotas, "_planned", make)


def hide_the_inheritance() -> Bug:
    """A source does not say which ACLs a promotion has made its own, so a link back keeps those that it has revoked."""
    return _replaced(acls, "inherited_acls", lambda _: lambda image, cluster_id: ())


def skip_the_last_rights() -> Bug:
    """A promotion relies on the rights of the last round."""

    async def finish(self: AclsAndQuotas) -> list[str]:
        return []

    return _replaced(AclsAndQuotas, "finish", lambda _: finish)


def name_no_extra_rights() -> Bug:
    """A link says nothing of the rights that only this cluster has."""
    return _replaced(acl_quota_messages, "extras", lambda _: lambda noun, told: [])


def give_no_reasons() -> Bug:
    """A status says nothing of single partitions."""
    return _replaced(standstills, "why_not_advancing", lambda _: lambda *given: None)


def show_no_lag() -> Bug:
    """Every partition seems to have caught up."""
    return _replaced(Progress, "lag", lambda _: lambda self, key: 0)


def take_rest_for_a_standstill() -> Bug:
    """A partition without a lag counts as one that stands still."""
    return _replaced(Progress, "standstill_s", lambda _: lambda self, key: inf)


def forget_deleted_topics() -> Bug:
    """A link forgets that it has handed over a topic when that is deleted."""
    return _replaced(mirroring, "remember_handed_over", lambda _: lambda draft, deleted: None)


HUNTS = Hunts(
    SCENARIO,
    Hunt(hide_the_copies, "L11"),
    Hunt(remove_what_the_source_lacks, "L12"),
    Hunt(hide_the_inheritance, "L13"),
    Hunt(skip_the_last_rights, "L13"),
    Hunt(name_no_extra_rights, "L14"),
    Hunt(give_no_reasons, "L15"),
    Hunt(show_no_lag, "L16"),
    Hunt(take_rest_for_a_standstill, "L17"),
    Hunt(forget_deleted_topics, "L18"),
)
