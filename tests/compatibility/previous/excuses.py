"""The tests of the previous release that may fail on today's code. A broken promise is mended, never excused.

Empty the tables when `PREVIOUS_RELEASE` changes.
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

NOW_ASKING: Final = (
    ("docs/reference/cli.md", "rk topic delete-records logs"),
    ("docs/reference/cli.md", "rk config set retention.ms=3600000"),
    ("docs/reference/cli.md", "rk config set log.retention.ms=86400000"),
)
"""Commands of the old pages that now ask on a terminal. They get --yes, so that the rest of their page is checked."""

_MODEL_NODE: Final = (Kind.INTERNALS, "its model of a node accepts an unknown acquire mode, which real nodes refuse")
_PRIVATE_READ: Final = (Kind.INTERNALS, "it calls the private Admin._read, which no longer takes the response's class")

EXCUSES: Final[Excuses] = {
    "tests/console/test_messages.py::test_a_message_is_produced_and_a_client_reads_it": (
        Kind.INTERNALS,
        "the topic's page behind the dialog has a field Partition too",
    ),
    "tests/console/test_overview.py::test_the_overview_shows_the_cluster_as_it_is": (
        Kind.WORDING,
        "the controller's tile says Node 1, and the Raft term is only in its card",
    ),
    "tests/console/test_rights.py::test_an_administrator_gives_a_user_rights": (
        Kind.WORDING,
        "the page says ACL and permission",
    ),
    "tests/console/test_tiers.py::test_sizes_by_tier_and_a_missing_object": (
        Kind.INTERNALS,
        "a topic opens on its messages, so the node has cached the object that the test then hides",
    ),
    "tests/console/test_timeline.py::test_a_partition_says_why_a_leader_changed": (
        Kind.INTERNALS,
        "a topic opens on its messages, and the test expects its partitions",
    ),
    "tests/console/test_topics.py::test_a_setting_is_changed_and_goes_back_to_its_default": (
        Kind.STRICTER,
        "a shorter retention needs a confirmation",
    ),
    "tests/console/test_topics.py::test_a_topic_grows": (
        Kind.INTERNALS,
        "a topic opens on its messages, and the test expects its partitions",
    ),
    "tests/console/test_topics.py::test_a_partition_tells_why_it_is_led_as_it_is": (
        Kind.INTERNALS,
        "a topic opens on its messages, and the test expects its partitions",
    ),
    "tests/integration/test_backup_refusals.py::test_a_verification_names_the_backup_that_it_has_checked": (
        Kind.CORRECTED,
        "verify --from checked the cluster's own backup, although a restore would take another",
    ),
    "tests/integration/test_redrive_guards.py::test_the_least_rights_suffice_and_a_check_that_they_prevent_is_reported": (
        Kind.STRICTER,
        "without DESCRIBE_CONFIGS, a redrive wrote over the newer values of a compacted topic",
    ),
    "tests/integration/test_backup_refusals.py::test_a_topic_that_only_partial_points_have_needs_consent": (
        Kind.CORRECTED,
        "a partition without a leader made the restore of another topic ask for --partial",
    ),
    "tests/integration/test_backup_refusals.py::test_bad_input_is_refused": (
        Kind.CORRECTED,
        "a topic that had never had a record blocked a restore",
    ),
    "tests/integration/test_restore_schemas.py::test_an_early_schema_is_replaced_without_empty_directories": (
        Kind.WORDING,
        "the refusal names rk schema delete-all in place of two rounds of restarts",
    ),
    "tests/integration/test_cli_config.py::test_configs_and_quotas_are_set_shown_and_deleted": (
        Kind.WORDING,
        "the notice on an unused config says 'has no effect', and no longer 'changes nothing'",
    ),
    "tests/integration/test_cli_outages.py": (Kind.INTERNALS, "its scaffolding imports from a test of internals"),
    "tests/integration/test_registry.py::test_requests_above_the_size_of_a_header_reach_the_leader": _PRIVATE_READ,
    "tests/integration/test_schemas_topic.py::test_a_registry_on_the_asked_node_or_on_the_controller_protects_the_topic": _PRIVATE_READ,
    "tests/integration/test_worker_command.py::test_workers_that_start_at_once_set_up_their_group_and_do_the_backlog": (
        Kind.CORRECTED,
        "a rejection is logged with its traceback, and the test takes those lines for the output of jobs",
    ),
    "tests/integration/test_worker_defaults.py::test_a_short_outage_gives_up_no_job": (
        Kind.CORRECTED,
        "a test cluster retries at once again, as the tests of 0.4.0 expect",
    ),
    "tests/runbooks/test_planned_pages.py::test_another_version_and_back_while_records_come_in": (
        Kind.INTERNALS,
        "it edits a copy of the package to end at feature level 3, but configs now declare later levels",
    ),
    **{
        f"tests/runbooks/test_planned_pages.py::test_pages_have_one_form_and_a_test[{page}]": (
            Kind.INTERNALS,
            "it searches the old test files for the page's test, which uses internals and is not selected",
        )
        for page in ("change-the-authority", "change-the-secret", "damaged-replica")
    },
    "tests/unit/cli/test_main.py::test_the_manual_page_names_every_command_and_option": (
        Kind.WORDING,
        "the manual page now shows -r before --replication-factor",
    ),
    "tests/unit/cli/deploy/test_command.py::test_an_edit_is_never_lost": (
        Kind.CORRECTED,
        "an added setting blocked every later change of its file; it now moves into cluster.json, and the file gets both",
    ),
    "tests/unit/cli/test_unanswered.py": (Kind.INTERNALS, "its scaffolding imports from a test of internals"),
    "tests/unit/client/share/test_jobs.py::test_a_poll_gives_back_what_the_application_does_not_get[True]": _MODEL_NODE,
    "tests/unit/client/share/test_jobs.py::test_a_thread_of_an_earlier_run_delays_a_suspect_only_for_its_hold_time": _MODEL_NODE,
    "tests/unit/client/share/test_jobs.py::test_at_an_older_node_a_surplus_waits_because_a_release_costs_an_attempt": _MODEL_NODE,
    "tests/unit/client/share/test_jobs.py::test_prefetched_records_use_up_no_attempt[kill]": _MODEL_NODE,
    "tests/unit/client/share/test_machine.py::test_each_lock_is_tied_to_a_handler[FaultyWorker]": _MODEL_NODE,
    "tests/unit/client/share/test_machine.py::test_each_lock_is_tied_to_a_handler[HealthyWorker]": (
        Kind.CORRECTED,
        "a finished job ran again if its verdict was lost with its lock; the worker now repeats only the verdict",
    ),
    "tests/unit/client/test_exports.py::test_every_error_can_be_pickled": (
        Kind.INTERNALS,
        "it passes a text to each exception that it does not know, and the new RetryLater takes a delay",
    ),
    "tests/unit/testing/test_faults.py::test_metadata_still_creates_the_topics_that_do_not_fail": _PRIVATE_READ,
    "tests/unit/testing/test_isolation.py::test_no_module_of_a_node_uses_the_name_that_tests_mock": (
        Kind.INTERNALS,
        "it exempts the source of commands by its folder, and some of that has moved out of cli/",
    ),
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
