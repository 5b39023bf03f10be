"""Sends the changes of a plan to the cluster, first for validation and then in earnest."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import asdict
from typing import Final, assert_never

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.asked_topics import AskedTopics
from raftkafka.client.admin.passwords import upsertion
from raftkafka.model.api.scram import ScramDeletion
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclFilter
from raftkafka.operations.cluster_file.contents import Mistake
from raftkafka.operations.cluster_file.plan.changes import ACL_STEPS, Change, Step
from raftkafka.operations.terminal.output import sentence

REFUSALS_MAX: Final = 50
"""Finding each refused row takes requests of its own."""

_SIZE_MAX: Final = 250
"""The partitions, configs or other rows of one request. Each partition makes the brokers create files."""
_ACLS_MAX: Final = 5_000
_VALIDATED: Final = (Step.QUOTAS, Step.CREATE_TOPICS, Step.GROW_TOPICS, Step.CONFIGS)
_NO_VERDICT: Final = (ErrorCode.REQUEST_TIMED_OUT, ErrorCode.BROKER_NOT_AVAILABLE, ErrorCode.NOT_CONTROLLER)


def batches(changes: Sequence[Change]) -> Iterator[list[Change]]:
    """The changes of each request, in order."""
    batch: list[Change] = []
    size = 0
    for change in changes:
        limit = _ACLS_MAX if change.step in ACL_STEPS else _SIZE_MAX
        if batch and ((change.step, change.delay) != (batch[0].step, batch[0].delay) or size + change.size > limit):
            yield batch
            batch, size = [], 0
        batch.append(change)
        size += change.size
    if batch:
        yield batch


async def refusals(
    admin: Admin, changes: Sequence[Change], asked: AskedTopics, *, has_authorizer: bool
) -> list[Mistake]:
    """What the brokers would refuse. Changes nothing. Raises ApiError if they do not answer."""
    found: list[Mistake] = []
    if has_authorizer and any(each.step in (*ACL_STEPS, Step.SET_USERS, Step.DELETE_USERS) for each in changes):
        try:
            # These requests have no dry run. This one needs the same right, and no ACL has an empty name.
            await admin.delete_acls([AclFilter(resource_name="")])
        except ApiError as error:
            if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            found.append(Mistake(0, "your user needs alter on the cluster to change ACLs or users"))
    left = [batch for batch in batches(changes) if batch[0].step in _VALIDATED]
    while left and len(found) < REFUSALS_MAX:
        batch = left.pop(0)
        try:
            await send(admin, batch, asked, validate_only=True)
        except ApiError as error:
            if error.code in _NO_VERDICT:
                raise
            if error.code is ErrorCode.THROTTLING_QUOTA_EXCEEDED:
                continue  # The quota refuses only valid topics. Waiting here would spend it twice.
            if len(batch) == 1:
                found.append(Mistake(batch[0].line, f"{batch[0].text[2:]}: {sentence(error)}"))
            else:
                # The client reports only the first refused row, and does not say which one it is.
                left[:0] = batch[: len(batch) // 2], batch[len(batch) // 2 :]
    if left:
        found.append(Mistake(0, f"the check ended after {REFUSALS_MAX} refusals of the brokers, so there may be more"))
    return found


async def send(admin: Admin, batch: Sequence[Change], asked: AskedTopics, *, validate_only: bool = False) -> None:
    """Raises ApiError; the other changes of the batch may have been made."""
    step, rows = batch[0].step, [each.row for each in batch]
    assert step in _VALIDATED or not validate_only
    match step:
        case Step.ADD_ACLS:
            await admin.create_acls(rows)
        case Step.REMOVE_RIGHTS | Step.REMOVE_DENIALS:
            await admin.delete_acls([AclFilter(**asdict(each)) for each in rows])
        case Step.DELETE_USERS | Step.SET_USERS:
            await admin.alter_user_scram_credentials(
                deletions=[ScramDeletion(name=row.user, mechanism=each) for row in rows for each in row.removed],
                upsertions=[upsertion(row.user, row.password, *each) for row in rows for each in row.written.items()],
            )
        case Step.QUOTAS:
            await admin.alter_client_quotas(rows, validate_only=validate_only)
        case Step.CREATE_TOPICS:
            await admin.create_topics(rows, validate_only=validate_only, retry_on_quota_violation=not validate_only)
        case Step.GROW_TOPICS:
            await admin.create_partitions(rows, validate_only=validate_only, retry_on_quota_violation=not validate_only)
        case Step.CONFIGS:
            await admin.alter_configs(dict(rows), validate_only=validate_only)
        case Step.DELETE_TOPICS:
            await admin.delete_topics([asked.described[name] for name in rows])
        case _:
            assert_never(step)
