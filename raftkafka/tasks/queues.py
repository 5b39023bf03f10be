"""Creates the topic of a queue, and makes sure that it belongs to one application.

The first application that uses a queue is noted in its topic. A user without the right to read that note passes, and a
job then still names its application to the worker. Invariant: the configs that jobs need are in force, or the queue is refused.
"""

from __future__ import annotations

from asyncio import get_running_loop
from asyncio.tasks import sleep
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.configs import ConfigResource, describe_at
from raftkafka.client.admin.job_topics import JobTopic, is_refusal
from raftkafka.client.connection.address import Address
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.model.queues import APPLICATION_CONFIG, RATE_CONFIG
from raftkafka.model.rates import rate_in
from raftkafka.settings.validate import is_loopback
from raftkafka.tasks.application import VARIABLE, has_name
from raftkafka.tasks.registry import REGISTRY
from raftkafka.tasks.rules import KEYED_PARTITION

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

_LOOK_S: Final = 0.05


def check_known(application: str, servers: Iterable[Address]) -> None:
    """Raises ConfigurationError. Two containers may each have their application in /app."""
    if not has_name(application) and not all(is_loopback(each.host) for each in servers):
        raise ConfigurationError(
            f"the application in {application} needs a name for a cluster on other machines: "
            f"set {VARIABLE}, or give it a pyproject.toml with a project's name"
        )


class Queue(JobTopic):
    """The topic of a queue, as one application and one group use it. Its jobs need the configs `needed`."""

    def __init__(self, admin: Admin, topic: str, group: str, application: str, needed: Mapping[str, str]) -> None:
        super().__init__(admin, topic, group, {}, newer={APPLICATION_CONFIG: application, **needed})
        self._application = application
        self._needed = needed
        self._cluster = admin
        # Each partition gets only its part of a rate, and a task without one may be the first to use the queue.
        if REGISTRY.rate_of(topic):
            self.partitions = 1

    async def require(self, *, replaces_rate: bool) -> None:
        """Returns once the needed configs are in force. Without `replaces_rate`, any rate will do, as during a deploy.

        Raises:
            ConfigurationError: the cluster's feature level or this user's rights do not allow that.
            ApiError: the cluster does not respond.
        """
        if not self._needed:
            return
        try:
            own = await self.own_configs()
            needed = dict(self._needed)
            if RATE_CONFIG in needed and own.get(RATE_CONFIG) and not replaces_rate:
                needed[RATE_CONFIG] = own[RATE_CONFIG]
            await self._check_partitions(needed.get(RATE_CONFIG, ""))
            if changes := [
                AlterableConfig(name=key, value=each) for key, each in needed.items() if own.get(key) != each
            ]:
                await self.alter(*changes)
            await self._reach_leader()
        except ApiError as error:
            if not is_refusal(error):
                raise
            command = shell_command(
                "rk config set", *[f"{key}={each}" for key, each in self._needed.items()], topic=self.name
            )
            raise ConfigurationError(
                f"serial, unique and rate need configs of {self.name} that cannot be read or set "
                f"({error.message or error.code.name}). The cluster needs feature level 18, and this user "
                f"DESCRIBE_CONFIGS on the topic. Without ALTER_CONFIGS, an operator must run: {command}"
            ) from None

    async def _check_partitions(self, text: str) -> None:
        if (rate := rate_in(text)) is not None:
            for topic in await self._cluster.known_topics([self.name]):
                if len(topic.partitions) > rate.records:
                    raise ConfigurationError(
                        f"the rate {text} cannot be divided among the {len(topic.partitions)} partitions of "
                        f"{self.name}: use a new queue, which gets one partition"
                    )

    async def _reach_leader(self) -> None:
        """A leader that has not heard of the configs yet would deliver a new job without them."""
        admin, now = self._cluster, get_running_loop().time
        resource, deadline = ConfigResource(ResourceType.TOPIC, self.name), now() + admin._timeout_s
        while now() < deadline:
            for topic in await admin.known_topics([self.name]):
                leader = next(each.leader_id for each in topic.partitions if each.partition == KEYED_PARTITION)
                with suppress(ApiError):  # the leader may be changing
                    known = await describe_at(admin._router, leader, resource, timeout_s=admin._timeout_s)
                    if self._needed.keys() <= {
                        each.name for each in known[resource] if each.value not in ("", "false")
                    }:
                        return
            await sleep(_LOOK_S)
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the leader of {self.name} has not confirmed the topic's configs")

    async def claim(self) -> dict[str, str] | None:
        """Returns the topic's own configs, or None if this user may not read them.

        Raises:
            ConfigurationError: the queue belongs to another application.
            ApiError: the cluster does not respond.
        """
        try:
            own = await self.own_configs()
        except ApiError as error:
            if error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            return None
        if not (owner := own.get(APPLICATION_CONFIG)):
            with suppress(ApiError):  # the next user of the queue tries again
                await self.alter(AlterableConfig(name=APPLICATION_CONFIG, value=self._application))
        elif owner != self._application:
            raise ConfigurationError(
                f"the queue {self.name} belongs to the application {owner!r}, and this is {self._application!r}. "
                f"Give its tasks a queue of their own. If both are the same application, set {VARIABLE} to the first name"
            )
        return own
