"""Gives a worker's share group the configs with which it loses no job, and runs none that was aborted.

Invariants: a default never replaces a config that is set. A group names a dead-letter topic only once that topic takes
letters. Each step can be repeated, and comes before the worker's first fetch. So several workers may start at once, and
the next worker completes the steps of one that has died.

A worker that may not set the configs still starts a new group at the earliest job, unless it can read that the group
is configured otherwise.
"""

from __future__ import annotations

import re
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource, described
from raftkafka.client.admin.group_descriptions import SHARE
from raftkafka.client.admin.job_topics import ROOM_FOR_COPIES, JobTopic, is_refusal
from raftkafka.client.admin.offset_resets import ToEarliest
from raftkafka.client.share.rules import BACKOFF, LETTERS, rules_of
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.configs import (
    AlterableConfig,
    ConfigSource,
    DescribeConfigs,
    DescribeConfigsResource,
    DescribedConfig,
    ResourceType,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.model.redrives import progress_group
from raftkafka.model.retry_topics import retry_topic
from raftkafka.model.topics import NAME_MAX_CHARS

COPY: Final = "errors.deadletterqueue.copy.record.enable"
RESET: Final = "share.auto.offset.reset"
ISOLATION: Final = "share.isolation.level"
TAKES_LETTERS: Final = "errors.deadletterqueue.group.enable"
PREFIX: Final = "errors.deadletterqueue.topic.name.prefix"
BACKOFF_MS: Final = 3_000
"""The four waits between five deliveries add up to 45 s."""
_QUIET_TRIES: Final = 20
_RESET_AGAIN_S: Final = 0.25


class _Refused:
    """The result of a step that only an operator can take."""


class GroupSetup:
    """`note` gets a line for each change, and `warn` those about what is left to an operator.

    The calls raise an ApiError only if it may pass, so that the caller or the next worker completes the setup.
    """

    def __init__(self, admin: Admin, group: str, *, note: Callable[[str], None], warn: Callable[[str], None]) -> None:
        self._admin = admin
        self._group = group
        self._note = note
        self._warn = warn
        self._resource = ConfigResource(ResourceType.GROUP, group)
        self._reset: str | None = None
        """The group's own `share.auto.offset.reset`, if it is known to have one."""
        self._refusals: list[ApiError] = []
        self._commands: list[str] = []
        """They do what was refused."""

    async def configure(self, topics: Sequence[str], given: Collection[str]) -> bool:
        """`given` names the configs for which the caller has other values.

        Returns whether the group has no start offsets yet, so that the caller must `start_at_earliest`.
        """
        try:
            (group,) = await self._admin.describe_groups([self._group])
            if group.state != "Dead" and group.group_type != SHARE:
                return False  # the join is refused, and says why
            is_new = group.state == "Dead" or not await self._has_started()
        except ApiError as error:
            if not is_refusal(error):
                raise
            return False  # so is this one
        found = await self._unless_refused(self._describe())
        if not isinstance(found, _Refused):
            # Copies would show an older group's records to the readers of its dead letters.
            await self._add_configs(found, given if is_new else {*given, COPY})
        elif is_new:  # an operator may have set any of the configs
            letters = await self._letters_name()
            self._commands += [self._letters(letters).creation, self._setting(_defaults(letters, given))]
        for each in await self._admin.known_topics([retry_topic(self._group, each) for each in topics]):
            await self._unless_refused(self._keep_retries(JobTopic(self._admin, each.name, self._group, {})))
        self._report()
        return is_new and self._reset in (None, "earliest")

    async def start_at_earliest(self, topics: Sequence[str]) -> None:
        """Call it from outside the group. It needs no right but READ, and covers a leader that lacks the new config."""
        found = await self._admin.known_topics(topics)
        partitions = [TopicPartition(topic.name, each.partition) for topic in found for each in topic.partitions]
        for tries in count(1) if partitions else ():
            try:
                await self._admin.reset_share_group_offsets(self._group, partitions, ToEarliest())
            except ApiError as error:
                if error.code is not ErrorCode.NON_EMPTY_GROUP:
                    raise
            else:
                return
            if self._reset is not None or await self._has_started():  # another worker was quicker
                return
            if tries == _QUIET_TRIES:
                self._warn(f"the new group {self._group} has a member that has not fetched yet: waiting for it")
            await sleep(_RESET_AGAIN_S)  # the other members leave for the same step, fetch, or time out

    async def _describe(self) -> Sequence[DescribedConfig]:
        """The brokers' default of the back-off is described only to a caller that names it."""
        names = (RESET, ISOLATION, BACKOFF, LETTERS, COPY)
        row = DescribeConfigsResource(
            resource_type=ResourceType.GROUP, resource_name=self._group, configuration_keys=names
        )
        return described(await self._admin._read(DescribeConfigs(resources=(row,))))[self._resource]

    async def _keep_retries(self, topic: JobTopic) -> None:
        """One from before the cluster's upgrade keeps all its records until now."""
        if await self._unless_refused(topic.keep(await topic.own_configs())) is not None:
            self._commands.append(topic.keeping)

    async def _has_started(self) -> bool:
        offsets = await self._admin.list_share_group_offsets(self._group)
        return any(each.start_offset is not None for each in offsets.values())

    async def _add_configs(self, configs: Sequence[DescribedConfig], given: Collection[str]) -> None:
        own = {each.name: each.value or "" for each in configs if each.source == ConfigSource.DYNAMIC_GROUP_CONFIG}
        self._reset = own.get(RESET)
        letters = own[LETTERS] if LETTERS in own else await self._letters_name()
        wanted = _defaults(letters, {*given, BACKOFF} if rules_of(configs).has_default_backoff else given)
        missing = {name: value for name, value in wanted.items() if name not in own}
        is_ready = not letters or await self._provide(self._letters(letters), is_named=LETTERS in own)
        if chosen := {name: value for name, value in missing.items() if is_ready or name not in (LETTERS, COPY)}:
            changes = [AlterableConfig(name=name, value=value) for name, value in chosen.items()]
            if await self._unless_refused(self._admin.alter_configs({self._resource: changes})) is None:
                self._note(f"the group {self._group} has got {' '.join(_pairs(chosen))}")
                self._reset = chosen.get(RESET, self._reset)
                missing = {name: value for name, value in missing.items() if name not in chosen}
        if missing:
            self._commands.append(self._setting(missing))

    async def _letters_name(self) -> str:
        prefix = "dlq."
        with suppress(ApiError):  # few users may read a broker's settings
            broker = ConfigResource(ResourceType.BROKER, str((await self._admin.describe_cluster()).brokers[0].node_id))
            settings = {each.name: each.value for each in (await self._admin.describe_configs([broker]))[broker]}
            prefix = settings.get(PREFIX) or prefix
        return (prefix + re.sub(r"[^a-zA-Z0-9._-]", "-", self._group))[:NAME_MAX_CHARS]

    def _letters(self, name: str) -> JobTopic:
        return JobTopic(self._admin, name, progress_group(self._group), {TAKES_LETTERS: "true", **ROOM_FOR_COPIES})

    async def _provide(self, topic: JobTopic, *, is_named: bool) -> bool:
        """Returns whether it takes letters. A worker needs no rights on a topic that the group names already."""
        is_created = await self._unless_refused(topic.create())
        if is_created is True:
            self._note(f"created the dead-letter topic {topic.name}")
            return True
        own = await self._unless_refused(topic.own_configs()) if is_created is False else is_created
        if isinstance(own, _Refused) and is_named:
            return True
        if isinstance(own, _Refused) or own.get(TAKES_LETTERS, "").strip().lower() != "true":
            allow = shell_command("rk config set", f"{TAKES_LETTERS}=true", topic=topic.name)
            self._commands.append(allow if is_created is False else topic.creation)
            return False
        if await self._unless_refused(topic.keep(own)) is not None:
            self._commands.append(topic.keeping)
        return True

    def _setting(self, configs: Mapping[str, str]) -> str:
        return shell_command("rk config set", *_pairs(configs), group=self._group)

    def _report(self) -> None:
        if self._commands:
            why = f" ({self._refusals[0]})" if self._refusals else ""
            self._warn(f"cannot set up the group {self._group}{why}, so it may give up jobs that keep failing.")
            self._warn("unless the group is configured already, an operator should run:")
            for command in self._commands:
                self._warn(f"  {command}")

    async def _unless_refused[Result](self, step: Awaitable[Result]) -> Result | _Refused:
        try:
            return await step
        except ApiError as error:
            if not is_refusal(error):
                raise
            self._refusals.append(error)
            return _Refused()


def _defaults(letters: str, but: Collection[str]) -> dict[str, str]:
    configs = {RESET: "earliest", ISOLATION: "read_committed", BACKOFF: str(BACKOFF_MS)}
    if letters:
        configs |= {LETTERS: letters, COPY: "true"}
    return {name: value for name, value in configs.items() if name not in but}


def _pairs(configs: Mapping[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in configs.items()]
