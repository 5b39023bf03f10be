"""Plans the changes of topics and of group configs. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.metadata.decide.schedules import INHERITED
from raftkafka.metadata.decide.topics import PARTITIONS_MAX
from raftkafka.metadata.group_configs import GROUPS_MAX
from raftkafka.metadata.ignored_configs import remarks
from raftkafka.metadata.topic_configs import spelled
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ResourceType
from raftkafka.model.api.partitions import NewPartitions
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.escaping import shell_command
from raftkafka.model.queues import queue_topic_of
from raftkafka.model.schedules import TARGET_CONFIG, owner_of, target_of
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.operations.cluster_file.contents import Group, Topic
from raftkafka.operations.cluster_file.plan.changes import Change, Guard, Plan, Step, details_of, differing
from raftkafka.operations.cluster_file.plan.workers import is_made_by_workers, set_by_workers, why_letters_go
from raftkafka.operations.cluster_file.state import State
from raftkafka.operations.terminal.output import counted
from raftkafka.settings.topics.retention import BrokerConfigs, why_shorter


def plan_topics(plan: Plan, wanted: Mapping[str, Topic], state: State, brokers: BrokerConfigs) -> None:
    existing = state.contents.topics or {}
    for name, written in wanted.items():
        listed = written
        if name != owner_of(name):
            listed = replace(written, configs={TARGET_CONFIG: owner_of(name), **written.configs})
        # Compare what the brokers would store, or a second run would change the topic again.
        topic = replace(listed, configs=spelled(listed.configs))
        plan.notes += [f"{key} has no effect and is not stored" for key in listed.configs if key not in topic.configs]
        plan.notes += remarks(ResourceType.TOPIC, topic.configs)
        if name not in existing:
            plan.changes.append(_creation(name, topic))
            continue
        if target_of(topic.configs) and topic.replication_factor is None:
            # Its creation has added the limits of its target, which a second run must not remove.
            inherited = {key: value for key, value in existing[name].configs.items() if key in INHERITED}
            topic = replace(topic, configs={**inherited, **topic.configs})
        topic = replace(topic, configs=_resulting(plan, existing[name].configs, topic.configs))
        _check_shape(plan, name, existing[name], topic)
        changes = _alterations(name, existing[name], topic, brokers)
        if changes and name in state.held:
            text = f"topic {name} differs from the file and cannot change, because {state.held[name]}"
            plan.add_conflict(topic.line, text)
        else:
            plan.changes += changes
    unlisted = set(plan.unlisted("topics", existing, wanted))
    targets = {name: target for name, each in existing.items() if (target := target_of(each.configs))}
    # Schedules go first: the deletion of their target gives them new ids, which a later request would not know.
    for name in sorted(unlisted, key=lambda each: (each not in targets, each)):
        if (queue := queue_topic_of(name)) is not None and queue not in unlisted:
            continue  # Without its marks, a queue would run its cancelled jobs.
        if name != owner_of(name) and owner_of(name) in wanted:
            continue  # The first delayed record creates a topic's schedule, so a file need not list it.
        if is_made_by_workers(name):
            continue
        if why := state.held.get(name) or ("it holds schemas" if name == SCHEMAS_TOPIC else None):
            plan.notes.append(f"topic {name} is not in the file, and stays because {why}")
        else:
            needs = {Guard.TOPIC_DELETION: "its records are deleted"}
            plan.add_deletion(Change(step=Step.DELETE_TOPICS, row=name, text=f"- topic {name}", needs=needs))
    deleted = {each.row for each in plan.changes if each.step is Step.DELETE_TOPICS}
    for name, target in targets.items():
        if target in deleted and name not in deleted:
            plan.notes.append(f"deleting topic {target} also deletes the records that wait in its schedule {name}")
    added = sum([each.size for each in plan.changes if each.step in (Step.CREATE_TOPICS, Step.GROW_TOPICS)])
    plan.check_limit(added + sum([each.partitions or 0 for each in existing.values()]), PARTITIONS_MAX, "partitions")


def _resulting(plan: Plan, present: Mapping[str, str], listed: Mapping[str, str]) -> Mapping[str, str]:
    """The configs of a listed topic or group after the run."""
    return plan.resulting(present, {**set_by_workers(present), **listed})


def _creation(name: str, topic: Topic) -> Change:
    partitions = counted(topic.partitions, "partition") if topic.partitions else "default partitions"
    replicas = counted(topic.replication_factor, "replica") if topic.replication_factor else "default replicas"
    return Change(
        step=Step.CREATE_TOPICS,
        row=NewTopic(
            name=name,
            num_partitions=topic.partitions or -1,
            replication_factor=topic.replication_factor or -1,
            configs=tuple(topic.configs.items()),
        ),
        text=f"+ topic {name} ({partitions}, {replicas})",
        details=tuple(details_of({}, topic.configs)),
        line=topic.line,
        size=topic.partitions or 1,
    )


def _check_shape(plan: Plan, name: str, old: Topic, new: Topic) -> None:
    if new.partitions and old.partitions and new.partitions < old.partitions:
        text = f"topic {name} has {old.partitions} partitions, and partitions cannot be removed"
        plan.add_conflict(new.lines.get("partitions", new.line), text)
    if new.replication_factor not in (None, old.replication_factor):
        alter = shell_command("rk topic alter", name, replication_factor=new.replication_factor)
        text = f"topic {name} has the replication factor {old.replication_factor}: first run `{alter}`"
        plan.add_conflict(new.lines.get("replication-factor", new.line), text)


def _alterations(name: str, old: Topic, new: Topic, brokers: BrokerConfigs) -> list[Change]:
    changes = []
    if new.partitions and old.partitions and new.partitions > old.partitions:
        growth = Change(
            step=Step.GROW_TOPICS,
            row=NewPartitions(name=name, count=new.partitions),
            text=f"~ topic {name}",
            details=(f"~ partitions: {old.partitions} -> {new.partitions} (keys may map to other partitions)",),
            line=new.lines.get("partitions", new.line),
            size=new.partitions - old.partitions,
        )
        changes.append(growth)
    if keys := differing(old.configs, new.configs):
        line = new.lines.get(keys[0], new.line) if len(keys) == 1 else new.line
        change = _config_change(ConfigResource(ResourceType.TOPIC, name), old.configs, new.configs, line)
        reasons = why_shorter(old.configs, new.configs, brokers), why_letters_go(old.configs, new.configs)
        why = "; ".join(filter(None, reasons))
        changes.append(replace(change, needs={Guard.SHORTER_RETENTION: why}) if why else change)
    return changes


def plan_groups(plan: Plan, wanted: Mapping[str, Group], existing: Mapping[str, Group]) -> None:
    for name, group in wanted.items():
        before = existing[name].configs if name in existing else {}
        after = _resulting(plan, before, group.configs)
        plan.notes += remarks(ResourceType.GROUP, group.configs)
        if differing(before, after):
            change = _config_change(ConfigResource(ResourceType.GROUP, name), before, after, group.line)
            needs = {} if group.configs else {Guard.DELETION: "the file lists no config of the group"}
            if why := why_letters_go(before, after):
                needs[Guard.SHORTER_RETENTION] = why
            plan.changes.append(replace(change, needs=needs))
    for name in sorted(plan.unlisted("groups", existing, wanted)):
        before = existing[name].configs
        if (after := set_by_workers(before)) == before:
            continue
        change = _config_change(ConfigResource(ResourceType.GROUP, name), before, after, 0)
        needs = {Guard.DELETION: "the file does not list the group"}
        plan.add_deletion(replace(change, text=f"- configs of group {name}", needs=needs))
    plan.check_limit(len({*existing, *[name for name in wanted if wanted[name].configs]}), GROUPS_MAX, "group configs")


def _config_change(resource: ConfigResource, before: Mapping[str, str], after: Mapping[str, str], line: int) -> Change:
    configs = [
        AlterableConfig(name=key, value=after[key])
        if key in after
        else AlterableConfig(name=key, operation=AlterOperation.DELETE)
        for key in differing(before, after)
    ]
    return Change(
        step=Step.CONFIGS,
        row=(resource, configs),
        text=f"~ {resource}",
        details=tuple(details_of(before, after)),
        line=line,
        size=len(configs),
    )
