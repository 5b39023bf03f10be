"""Creates the topic of a queue, and makes sure that it belongs to one application. Layer 5.

The first application that uses a queue is noted in its topic. A user without the right to read that note passes, and a
job then still names its application to the worker.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from raftkafka.client.admin.job_topics import JobTopic
from raftkafka.client.connection.address import Address
from raftkafka.model.api.configs import AlterableConfig
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.queues import APPLICATION_CONFIG
from raftkafka.settings.validate import is_loopback
from raftkafka.tasks.application import VARIABLE, has_name

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


def check_known(application: str, servers: Iterable[Address]) -> None:
    """Raises ConfigurationError. Two containers may each have their application in /app."""
    if not has_name(application) and not all(is_loopback(each.host) for each in servers):
        raise ConfigurationError(
            f"the application in {application} needs a name for a cluster on other machines: "
            f"set {VARIABLE}, or give it a pyproject.toml with a project's name"
        )


class Queue(JobTopic):
    """The topic of a queue, as one application and one group use it."""

    def __init__(self, admin: Admin, topic: str, group: str, application: str) -> None:
        super().__init__(admin, topic, group, {}, newer={APPLICATION_CONFIG: application})
        self._application = application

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
