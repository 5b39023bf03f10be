"""Follows a running restore on the terminal: a live line with its progress, and a line for each lasting problem."""

from __future__ import annotations

import shlex
import time
from asyncio import CancelledError
from collections.abc import Sequence
from contextlib import closing
from typing import TYPE_CHECKING, Final

from raftkafka.cli.commands.backup import report
from raftkafka.model.api.backup import DescribedRestore
from raftkafka.model.backup import RestoreReport
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.live_line import LiveLine
from raftkafka.operations.terminal.output import sentence

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

HINT: Final = "follow it with `rk backup status --wait`, or end it with `rk backup cancel`"
_GOES_ON: Final = f"the restore goes on; {HINT}"
_ADVICE: Final = {
    ErrorCode.RESOURCE_NOT_FOUND: "see `rk backup status`",
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: f"restored ACLs may apply, and the restore goes on; as another user, {HINT}",
}
"""What the operator can do after an error that ends the wait, except for damage."""
_PERSISTS_S: Final = 2.0
"""A shorter problem is not shown: new partitions, for example, have no leader for a moment."""


class _Display:
    """Shows the progress, and each problem once."""

    def __init__(self, live: LiveLine) -> None:
        self._live = live
        self._shown_problem: str | None = None
        self._quiet_since = time.monotonic()
        """When there last was no problem, or one was shown."""

    def on_progress(self, restore: DescribedRestore) -> None:
        self._live.report(report.progress(restore))
        self._show(restore.problem)

    def on_outage(self, error: ApiError) -> None:
        self._show(sentence(error))

    def _show(self, problem: str | None) -> None:
        now = time.monotonic()
        if problem is not None:
            if problem == self._shown_problem or now - self._quiet_since < _PERSISTS_S:
                return
            self._live.say(f"waiting: {problem}")
        self._shown_problem = problem
        self._quiet_since = now


async def follow(admin: Admin, restore_id: str, source_words: Sequence[str] = ()) -> RestoreReport:
    """Wait until the restore is done, and return its report. Raises ApiError with advice for the operator.

    `source_words` are the options with which another command finds the same backup.
    """
    with closing(LiveLine()) as live:
        display = _Display(live)
        try:
            return await admin.wait_for_restore(restore_id, display.on_progress, display.on_outage)
        except CancelledError:
            live.say(_GOES_ON)
            raise
        except ApiError as error:
            advice = _ADVICE.get(error.code, _GOES_ON)
            if error.code == ErrorCode.KAFKA_STORAGE_ERROR:
                verify = shlex.join(["rk", "backup", "verify", *source_words])
                advice = (
                    f"to lose nothing, put the object back; for an earlier point, run `rk backup cancel` and `{verify}`"
                )
            raise ApiError(error.code, f"{error.message.rstrip('.')}; {advice}") from error
