"""`rk backup cancel` ends only the restore that its question was about."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from raftkafka.cli.main import main
from raftkafka.model.backup import RestoreState


@pytest.mark.parametrize(("later", "code"), [("asked", 0), ("another", 1)])
def test_a_yes_does_not_apply_to_a_later_restore(monkeypatch, later, code):
    admin = AsyncMock()
    admin.describe_backup.side_effect = [
        SimpleNamespace(restore=SimpleNamespace(restore_id=each, state=RestoreState.RUNNING))
        for each in ("asked", later)
    ]
    module = "raftkafka.cli.commands.backup.command"
    monkeypatch.setattr(f"{module}.confirm_deletion", lambda look, *_: asyncio.run(look(admin)))
    monkeypatch.setattr(f"{module}.ask", lambda _servers, _timeout_ms, call: asyncio.run(call(admin)))
    assert main(["backup", "cancel"]) == code
    assert admin.cancel_restore.await_count == 1 - code
