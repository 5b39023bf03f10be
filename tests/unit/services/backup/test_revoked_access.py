"""A restore of everything grants nothing that was revoked after its restore point, unless the request asks for that."""

from __future__ import annotations

from dataclasses import replace
from unittest.mock import Mock

import pytest

from raftkafka.metadata.image import CredentialKey
from raftkafka.model.backup import (
    CHANGED_USERS_NOTE,
    REVOKED_ACLS_NOTE,
    REVOKED_USERS_NOTE,
    USERS_NOTE,
    RestoreState,
)
from raftkafka.model.errors import ApiError
from raftkafka.model.rights import AclPermission, ScramCredential
from tests.unit.metadata.link_commands import ACLS
from tests.unit.services.backup.controlled import OWN, Backup
from tests.unit.services.backup.restoring import NOW_MS, Restoring

OLD, NEW = [ScramCredential(salt=each, stored_key=b"k", server_key=b"k", iterations=4_096) for each in (b"old", b"new")]
KEPT, REVOKED, LATER = [
    replace(ACLS[0], principal=f"User:{each}", permission_type=AclPermission.ALLOW)
    for each in ("kept", "gone", "later")
]
LIFTED_DENIAL, LATER_DENIAL = [replace(each, permission_type=AclPermission.DENY) for each in (REVOKED, LATER)]


def users(**passwords):
    return {CredentialKey(user=user, mechanism=1): each for user, each in passwords.items()}


SAVED_USERS = users(kept=OLD, changed=OLD, gone=OLD)
SAVED_ACLS = dict.fromkeys([KEPT, REVOKED, LIFTED_DENIAL])


def add_later_point(here):
    credentials, acls = users(kept=OLD, changed=NEW, later=NEW), dict.fromkeys([KEPT, LATER, LATER_DENIAL])
    here.lost.add(NOW_MS + 1, "orders", credentials=credentials, acls=acls)


@pytest.fixture
async def here():
    here = Restoring()
    here.lost.add(NOW_MS, "orders", credentials=SAVED_USERS, acls=SAVED_ACLS)
    yield here
    await here.tasks.stop()


async def access_after(here, **fields):
    assert (await here.restore(at_ms=NOW_MS, **fields)).state is RestoreState.DONE
    return here.image.credentials, set(here.image.acls)


async def test_revoked_access_stays_out_and_the_plan_names_it(here):
    add_later_point(here)
    plan = (await here.begin(at_ms=NOW_MS, is_plan=True)).plan
    notes = dict([each.split(": ", 1) for each in plan.notes])
    left_out = [names.split()[:2] for text, names in notes.items() if text.endswith("need --include-revoked")]
    assert (left_out, plan.users, plan.acls) == ([["gone"], ["ALLOW", "User:gone"]], 2, 3)
    assert (notes[CHANGED_USERS_NOTE], notes[USERS_NOTE]) == ("changed", "kept")
    assert not notes.keys() & {REVOKED_USERS_NOTE, REVOKED_ACLS_NOTE}
    assert await access_after(here) == (users(kept=OLD, changed=NEW), {KEPT, LIFTED_DENIAL, LATER_DENIAL})


async def test_on_request_all_returns_as_it_was(here):
    add_later_point(here)
    plan = (await here.begin(at_ms=NOW_MS, is_plan=True, includes_revoked=True)).plan
    assert f"{REVOKED_USERS_NOTE}: changed, gone" in plan.notes
    assert await access_after(here, includes_revoked=True) == (SAVED_USERS, set(SAVED_ACLS))


async def test_skipped_acls_bring_no_later_denial(here):
    add_later_point(here)
    assert await access_after(here, skips_acls=True) == (users(kept=OLD, changed=NEW), set())


async def test_what_a_running_source_revokes_during_the_restore_stays_out(here):
    await here.begin()
    add_later_point(here)
    assert (await here.work()).state is RestoreState.DONE
    assert (here.image.credentials, REVOKED in here.image.acls) == (users(kept=OLD, changed=NEW), False)


async def test_a_cluster_knows_what_it_has_revoked_since_its_own_last_restore_point():
    here = Restoring()
    Backup(here.bucket, OWN).add(NOW_MS, "orders", credentials=SAVED_USERS, acls=SAVED_ACLS)
    assert await access_after(here) == ({}, {LIFTED_DENIAL})
    await here.tasks.stop()


@pytest.mark.parametrize("way_on", ["a closed cluster", "a new ACL", "the revoked ACLs"])
async def test_no_topic_returns_open_to_all_because_its_acls_were_deleted(way_on):
    here, of_orders = Restoring(), replace(KEPT, resource_name="orders")
    here.lost.add(NOW_MS, "orders", acls={of_orders: None})
    here.lost.add(NOW_MS + 1, "orders")
    closed = here.context.live.file
    here.context.live.file = replace(closed, authorizer=Mock(enabled=True, allow_without_acls=True))
    with pytest.raises(ApiError, match="all ACLs of orders were deleted"):
        await here.begin(at_ms=NOW_MS, is_plan=True)
    if way_on == "a closed cluster":
        here.context.live.file = closed
    elif way_on == "a new ACL":
        here.image = replace(here.image, acls={replace(of_orders, principal="User:new"): None})
    assert (
        await here.begin(at_ms=NOW_MS, is_plan=True, includes_revoked=way_on == "the revoked ACLs")
    ).plan.topics == 1
    await here.tasks.stop()
