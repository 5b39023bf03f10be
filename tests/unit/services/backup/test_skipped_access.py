"""A restore of everything leaves out the users or the ACLs if its request says so, also under a later controller."""

from __future__ import annotations

import pytest

from raftkafka.metadata.commands import SetScramCredential
from raftkafka.model.backup import ACLS_NOTE, USERS_NOTE, RestoreState
from raftkafka.model.rights import ScramCredential
from tests.unit.services.backup.controlled import Controlled
from tests.unit.services.backup.restoring import Restoring


def with_saved_user():
    lost = Controlled()
    credential = ScramCredential(salt=b"s", stored_key=b"k", server_key=b"k", iterations=4_096)
    lost.apply(SetScramCredential(user="ann", mechanism=1, credential=credential))
    here = Restoring()
    here.save(credentials=lost.image.credentials)
    return here


@pytest.mark.parametrize("skips_users", [False, True])
@pytest.mark.parametrize("skips_acls", [False, True])
async def test_only_the_access_that_the_plan_names_returns(skips_users, skips_acls):
    here = with_saved_user()
    returns = (not skips_users, not skips_acls)
    plan = (await here.begin(is_plan=True, skips_users=skips_users, skips_acls=skips_acls)).plan
    named = [each.partition(":")[0] for each in plan.notes]
    assert (USERS_NOTE in named, ACLS_NOTE in named) == (bool(plan.users), bool(plan.acls)) == returns

    done = await here.restore(skips_users=skips_users, skips_acls=skips_acls)
    assert done.state is RestoreState.DONE
    assert (bool(here.image.credentials), bool(here.image.acls)) == returns
