"""Keeps the image small enough for a snapshot.

The limits on topics, ACLs, quotas and znodes add up to more than a snapshot holds. Measuring an image means encoding
it, so that happens only when an estimate comes near the limit.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from raftkafka.metadata import commands, snapshot
from raftkafka.metadata.commands import Command
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes.commands import ChangeZnodes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.ops import Check, Delete, Multi

IMAGE_BYTES_MAX: Final = snapshot.SNAPSHOT_BYTES_MAX * 3 // 4
"""The rest is for what is never refused, such as registrations and the histories of partitions."""

GROWTH_FACTOR: Final = 8
"""The estimate of the image's growth per byte of a command. A quota's name, for example, is repeated in escaped paths."""


class SizeLimit:
    """For one Raft term: the estimate lacks what another controller has committed."""

    def __init__(self) -> None:
        self._estimate: int | None = None
        self._refused_at: Image | None = None

    def admit(self, image: Image, decided: Iterable[Command], size: int) -> None:
        """Count commands of `size` bytes that are about to change `image`. May pause.

        Raises:
            ApiError: POLICY_VIOLATION, they add to an image that has no room for them.
        """
        if not any(_adds(each) and not _replaces(image, each) for each in sliced(decided)):
            return
        if self._estimate is None or (self._estimate + size > IMAGE_BYTES_MAX and image is not self._refused_at):
            self._estimate = sum(map(len, sliced(snapshot.pieces(image))))
        if self._estimate + size > IMAGE_BYTES_MAX:
            self._refused_at = image
            text = f"The metadata would exceed {IMAGE_BYTES_MAX >> 20} MiB. Delete topics, configs, ACLs, quotas or znodes."
            raise ApiError(ErrorCode.POLICY_VIOLATION, text)
        self._estimate += GROWTH_FACTOR * size
        self._refused_at = None


def _replaces(image: Image, command: Command) -> bool:
    """The deletion of a topic creates its schedules again, and must work when nothing else has room."""
    return isinstance(command, commands.CreateTopic) and command.name in image.topic_ids


def _adds(command: Command) -> bool:
    """Whether the command stores something whose size a client chooses."""
    match command:
        case commands.CreateTopic() | commands.CreateMirroredTopic() | commands.AddPartitions() | commands.AddAcl():
            return True
        case commands.AlterTopicConfigs() | commands.AlterBrokerConfigs() | commands.AlterGroupConfigs():
            return any(command.configs.values())
        case commands.AlterClientQuotas():
            return any(command.quotas.values())
        case commands.SetScramCredential():
            return command.credential is not None
        case commands.SetIpRate():
            return command.rate is not None
        case commands.SetLink():
            return not command.link.epoch
        case commands.NoteCopiedRights():
            return command.are_copied
        case commands.ChangeKafkaNodes():
            return _adds(command.change)
        case ChangeZnodes(operation=operation) if command.session_id:
            singles = operation.operations if isinstance(operation, Multi) else (operation,)
            return not all(isinstance(each, Delete | Check) for each in singles)
    return False
