"""Plans all sections of a file, and checks the result against the operator's own rights and quotas. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial

from raftkafka.model.dead_letters import NAME_CONFIG, PREFIX_CONFIG, why_not_for_letters
from raftkafka.model.rights import USER_PREFIX
from raftkafka.model.topics import why_illegal
from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.contents import Contents
from raftkafka.operations.cluster_file.plan.access import plan_acls, plan_quotas
from raftkafka.operations.cluster_file.plan.changes import Change, Plan, Step
from raftkafka.operations.cluster_file.plan.lockout import check_own_rights
from raftkafka.operations.cluster_file.plan.quota_lockout import check_own_quotas
from raftkafka.operations.cluster_file.plan.topics import plan_groups, plan_topics
from raftkafka.operations.cluster_file.plan.users import PasswordOf, plan_users
from raftkafka.operations.cluster_file.plan.workers import set_by_workers
from raftkafka.operations.cluster_file.scope import Prefixes
from raftkafka.operations.cluster_file.state import State
from raftkafka.security.acls import Rights
from raftkafka.settings.topics.retention import BrokerConfigs


def plan_of(
    wanted: Contents,
    state: State,
    brokers: BrokerConfigs,
    operator: Operator,
    *,
    password_of: PasswordOf,
    resets: Collection[str] = (),
    stored: Prefixes | None = None,
    keeps_unlisted: bool = False,
    only_compares: bool = False,
) -> Plan:
    """`resets` are the users that get their password again. `stored` are the prefixes of all files, if they are known."""
    plan = Plan(scope=wanted.scope, keeps_unlisted=keeps_unlisted, only_compares=only_compares)
    existing = state.contents
    settings = [each for each in brokers.values() if each is not None]
    is_open = any(_is(each, "allow.everyone.if.no.acl.found", "true") for each in settings)
    if wanted.topics is not None:
        plan_topics(plan, wanted.topics, state, brokers)
    if wanted.groups is not None:
        plan_groups(plan, wanted.groups, existing.groups or {})
        _check_letters_topics(plan, wanted, existing, settings[0].get(PREFIX_CONFIG, "") if settings else "")
    if wanted.quotas is not None:
        plan_quotas(plan, wanted.quotas, existing.quotas or {})
        if not operator.has_cluster_secret:
            check_own_quotas(plan, existing.quotas or {}, operator)
    if wanted.acls is not None:
        plan_acls(plan, wanted.acls, existing.acls, is_open=is_open)
    if wanted.users is not None:
        users = existing.users or {}
        plan_users(plan, wanted.users, users, resets=resets, password_of=password_of, own_name=operator.user)
    for name in resets:
        if name not in (wanted.users or {}):
            plan.refuse(0, f"--reset-password names the user {name}, which the file does not list")
    _spare_inner_scopes(plan, stored or {})
    if only_compares:
        return plan  # the rest asks whether this operator could make the changes
    deletes_topics = any(each.step is Step.DELETE_TOPICS for each in plan.changes)
    if deletes_topics and any(_is(each, "delete.topic.enable", "false") for each in settings):
        plan.refuse(0, "the brokers delete no topics (delete.topic.enable=false): list them, or add --keep-unlisted")
    if existing.acls is not None and not operator.has_cluster_secret:
        # A super user is one on every broker, because any of them may become the controller.
        supers = set.intersection(*[{it.strip() for it in each.get("super.users", "").split(";")} for each in settings])
        if f"{USER_PREFIX}{operator.user}" not in supers:
            rights_of = partial(Rights, super_users=supers, allow_without_acls=is_open)
            check_own_rights(plan, wanted, set(existing.acls), operator.user, rights_of)
    return plan


def _check_letters_topics(plan: Plan, wanted: Contents, existing: Contents, prefix: str) -> None:
    """A topic that the file does not list may come with another file, so only its name is judged."""
    groups, topics = existing.groups or {}, existing.topics or {}
    for group_id, group in (wanted.groups or {}).items():
        name = group.configs.get(NAME_CONFIG, "").strip()
        if not name or (group_id in groups and groups[group_id].configs.get(NAME_CONFIG) == name):
            continue
        listed = (wanted.topics or {}).get(name)
        kept = set_by_workers(topics[name].configs) if name in topics else {}
        configs = None if listed is None else {**kept, **listed.configs}
        if why := why_illegal(name) or why_not_for_letters(name, configs, prefix=prefix):
            plan.refuse(group.line, f"{NAME_CONFIG}: {why}")


def _spare_inner_scopes(plan: Plan, stored: Prefixes) -> None:
    """Refuse to delete what another file owns. Skipping it instead would leave an ACL that the operator takes for revoked."""
    foreign: dict[str, list[Change]] = {}
    changes, plan.changes = plan.changes, []
    for change in changes:
        prefix = plan.scope.inner_prefix(*change.item, stored) if change.text.startswith("-") else None
        (plan.changes if prefix is None else foreign.setdefault(prefix, [])).append(change)
    for prefix, (first, *others) in foreign.items():
        plan.add_conflict(
            0,
            f"another file has the scope {prefix}, and this one would delete {first.text[2:]}"
            f"{f' and {len(others)} more' if others else ''}: add the prefix to `except` of this file's scope, or to "
            "`prefixes` to take it over",
        )


def _is(configs: Mapping[str, str], key: str, value: str) -> bool:
    return configs.get(key, "").strip().lower() == value
