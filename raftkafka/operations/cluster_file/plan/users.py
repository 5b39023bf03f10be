"""Plans the changes of users. Pure.

A password is set for a new credential, and for the users that the caller names. Invariant: all credentials of a user
then have the same password.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import field

from raftkafka.metadata.rights import CREDENTIALS_MAX
from raftkafka.metadata.user_names import why_misleading
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import ITERATIONS_MIN, ScramMechanism
from raftkafka.operations.cluster_file.contents import User
from raftkafka.operations.cluster_file.plan.changes import Change, Delay, Guard, Plan, Step, details_of

PasswordOf = Callable[[str, User], str]
"""Raises ValueError with a sentence for the operator."""


@frozen
class Credentials:
    """The mechanisms of one user to remove, and those to set with their iterations."""

    user: str
    removed: tuple[ScramMechanism, ...] = ()
    written: Mapping[ScramMechanism, int] = field(default_factory=dict)
    password: str = field(default="", repr=False)


def plan_users(
    plan: Plan,
    wanted: Mapping[str, User],
    existing: Mapping[str, User],
    *,
    resets: Collection[str],
    password_of: PasswordOf,
    own_name: str | None,
) -> None:
    """`resets` are the users that get their password again."""
    unlisted = plan.unlisted("users", existing, wanted)
    untouched = set(existing).difference(wanted, () if plan.keeps_unlisted else unlisted)
    count = sum([len(existing[name].mechanisms) for name in untouched])
    for name, user in wanted.items():
        if name not in existing and (why := why_misleading(name)):
            plan.refuse(user.line, why)
        before = existing[name].mechanisms if name in existing else {}
        after = plan.resulting(before, user.mechanisms or before or dict.fromkeys(ScramMechanism, ITERATIONS_MIN))
        count += len(after)
        sets_password = name in resets or not after.items() <= before.items()
        try:
            password = password_of(name, user) if sets_password and not plan.only_compares else ""
        except ValueError as error:
            keeps = name in existing and after.items() <= before.items() and (user.password_file or user.password_env)
            other = "; without password-file and password-env, it keeps the one that it has" if keeps else ""
            plan.refuse(user.line, f"user {name} needs a password: {error}{other}")
            continue
        if sets_password or after != before:
            removed = tuple([each for each in before if each not in after])
            row = Credentials(user=name, removed=removed, written=after if sets_password else {}, password=password)
            plan.changes.append(_change(row, before, after, user.line, is_own=name == own_name))
    for name in sorted(unlisted):
        before = existing[name].mechanisms
        plan.add_deletion(
            _change(Credentials(user=name, removed=tuple(before)), before, {}, 0, is_own=name == own_name)
        )
    plan.check_limit(count, CREDENTIALS_MAX, "credentials")


def _change(
    row: Credentials,
    before: Mapping[ScramMechanism, int],
    after: Mapping[ScramMechanism, int],
    line: int,
    *,
    is_own: bool,
) -> Change:
    needs = {}
    if row.removed:
        needs[Guard.DELETION] = "the file does not list the " + ("mechanism" if after else "user")
        if is_own:
            needs[Guard.LOCKOUT] = "you are logged in as this user"
    old, new = [{key.sasl_name: f"{count} iterations" for key, count in each.items()} for each in (before, after)]
    sign = "~" if before and after else "+" if after else "-"
    return Change(
        step=Step.SET_USERS if after else Step.DELETE_USERS,
        row=row,
        text=f"{sign} user {row.user}",
        details=(*details_of(old, new), *["~ password"] * bool(row.written)) if sign == "~" else (),
        line=line,
        needs=needs,
        delay=Delay.OWN_LOGIN if is_own else Delay.NONE,
    )
