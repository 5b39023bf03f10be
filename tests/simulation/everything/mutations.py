"""A deliberate bug of each feature, which that feature's own check must find among all the others."""

from __future__ import annotations

from typing import Any

from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.metadata.commands import RemoveAcl
from raftkafka.services.links.controller.metadata.acls_and_quotas import AclsAndQuotas
from raftkafka.storage.cleanup import compaction
from tests.simulation.consumer_groups.mutations import grant_what_is_not_released
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.everything.scenario import SCENARIO
from tests.simulation.links.mutations import copy_offsets_beyond_the_end
from tests.simulation.mutations import _replaced
from tests.simulation.shares.mutations import confirm_before_it_is_stored
from tests.simulation.tiers.mutations import free_the_disk_before_the_upload
from tests.simulation.transactions.mutations import show_offsets_before_the_commit
from tests.simulation.upkeep.mutations import repair_at_once


def compact_away_single_records() -> Bug:
    """The cleaner takes a batch of one record for superseded by itself."""

    def make(original: Any) -> Any:
        return lambda self, header: original(self, header) and header.records_count > 1

    return _replaced(compaction._Run, "_may_stay", make)


def give_all_members_one_assignment() -> Bug:
    """Each member of a classic group gets the largest assignment, not its own."""

    def make(original: Any) -> Any:
        return lambda self, given: original(self, dict.fromkeys(given, max(given.values(), key=len)))

    return _replaced(ClassicMembership, "_store_assignment", make)


def remember_revoked_rights() -> Bug:
    """A node keeps its cached decisions when the ACLs change."""

    def make(original: Any) -> Any:
        def on_change(self: Authorizer, *given: Any) -> None:
            decisions = self._decisions
            original(self, *given)
            self._decisions = decisions

        return on_change

    return _replaced(Authorizer, "_on_change", make)


def copy_no_revocations() -> Bug:
    """A link adds the source's ACLs, and removes none."""

    def make(original: Any) -> Any:
        return lambda *given: [each for each in original(*given) if not isinstance(each, RemoveAcl)]

    return _replaced(AclsAndQuotas, "_audited", make)


HUNTS = Hunts(
    SCENARIO,
    Hunt(show_offsets_before_the_commit, "T8"),
    Hunt(compact_away_single_records, "I14"),
    Hunt(give_all_members_one_assignment, "I12"),
    Hunt(grant_what_is_not_released, "G1"),
    Hunt(confirm_before_it_is_stored, "S6"),
    Hunt(repair_at_once, "U5", ("absence",)),
    Hunt(copy_offsets_beyond_the_end, "L5"),
    Hunt(free_the_disk_before_the_upload, "O4"),
    Hunt(remember_revoked_rights, "A1"),
    Hunt(copy_no_revocations, "A1"),
    seeds_max=60,
)
