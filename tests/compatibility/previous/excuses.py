"""The tests of the previous release that may fail on today's code. A broken promise is mended, never excused.

Empty the table when `PREVIOUS_RELEASE` changes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from enum import Enum
from typing import Final


class Kind(Enum):
    CORRECTED = "the test expects a result that was wrong"
    STRICTER = "a guard refuses more"
    INTERNALS = "the test or its scaffolding depends on internals"
    WORDING = "the test depends on the exact words of a message"


Excuses = Mapping[str, tuple[Kind, str]]
"""A key is a file, a test, or a test with its parameters. Everything that it covers must fail."""

_CLIENT: Final = "tests/unit/client"
_NODES: Final = "tests/integration"

EXCUSES: Final[Excuses] = {
    f"{_CLIENT}/share/test_jobs.py": (Kind.INTERNALS, "Its world builds a ShareSettings, which has two more fields."),
    f"{_CLIENT}/share/test_machine.py": (Kind.INTERNALS, "It uses the same world."),
    f"{_CLIENT}/test_exports.py::test_the_page_explains_exactly_the_exported_exceptions": (
        Kind.WORDING,
        "The old page lacks the new exceptions.",
    ),
    f"{_CLIENT}/test_exports.py::test_the_page_lists_every_setting_with_its_default[ShareConsumer]": (
        Kind.WORDING,
        "The old page lacks the new settings.",
    ),
    f"{_CLIENT}/producer/test_producer.py::test_a_producer_that_is_not_stopped_says_what_is_lost": (
        Kind.WORDING,
        "The warning has other words, because the producer now tries a last flush.",
    ),
    f"{_CLIENT}/producer/test_producer.py::test_leaving_by_an_exception_does_not_wait_for_the_cluster": (
        Kind.CORRECTED,
        "An exception dropped the buffered records. The producer now flushes, and raises their loss in its place.",
    ),
    f"{_NODES}/test_backup_contents.py::test_a_topic_keeps_the_retention_that_it_inherited[one topic]": (
        Kind.CORRECTED,
        "A restored topic no longer gets an inherited limit that would delete more than the target's.",
    ),
    f"{_NODES}/test_backup_contents.py::test_the_plan_names_a_topic_that_retention_will_empty": (
        Kind.CORRECTED,
        "By default, a restore now keeps the records. The note remains for a request that accepts their expiry.",
    ),
    f"{_NODES}/test_backup_refusals.py::test_a_rehearsal_changes_no_object_of_a_running_cluster": (
        Kind.CORRECTED,
        "It waits for the first restore point with records, which the node now saves earlier, when it stops.",
    ),
    f"{_NODES}/test_leftovers.py::test_nothing_is_left_of_a_saved_topic_a_restore_and_a_verification": (
        Kind.CORRECTED,
        "It expires restore points by a jump of the clock, which no longer drops any.",
    ),
    f"{_NODES}/test_links_groups.py::test_a_source_without_an_api_for_groups_is_promoted_with_a_note"
    "[hidden1-closing1-moved1-closes the connection on ListGroups]": (
        Kind.STRICTER,
        "A closed connection no longer counts as a missing API, so it holds up the promotion.",
    ),
    f"{_NODES}/test_links_sparse_source.py::test_a_topic_is_copied_grown_and_promoted_with_a_note": (
        Kind.STRICTER,
        "A source that does not answer about configs holds up the promotion, until the operator excludes the topic.",
    ),
    f"{_NODES}/test_refused_starts.py::test_a_node_of_another_cluster": (
        Kind.INTERNALS,
        "It imitates a foreign directory by replacing meta.properties alone. The node now restores that from log-state.",
    ),
    f"{_NODES}/test_share_losses.py::test_a_new_leader_notices_the_losses_of_a_group_that_another_node_coordinates": (
        Kind.INTERNALS,
        "It reads an attribute of the node's table of share-partitions.",
    ),
    f"{_NODES}/test_tiered_links.py": (Kind.INTERNALS, "Its fixture imports the cache of downloads, which has moved."),
}


def complaints(has_failed: Mapping[str, bool], excuses: Excuses, *, elsewhere: Collection[str]) -> Iterator[str]:
    """Failures without an excuse, and excuses without a failure. `elsewhere` has the files that this run leaves out."""
    for test, is_failure in has_failed.items():
        if is_failure and not any(_covers(key, test) for key in excuses):
            yield f"fails without an excuse: {test}"
    for key in excuses:
        covered = [is_failure for test, is_failure in has_failed.items() if _covers(key, test)]
        if key.partition("::")[0] not in elsewhere and not (covered and all(covered)):
            yield f"is excused, but passes or does not exist: {key}"


def _covers(key: str, test: str) -> bool:
    return key in (test, test.partition("[")[0], test.partition("::")[0])
