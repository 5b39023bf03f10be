"""`rk link delete --delete-topics` deletes only the topics that its question was about."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from raftkafka.cli.main import main
from raftkafka.model.api.links import MirrorState

ASKED = {"orders": b"1"}


@pytest.mark.parametrize(("later", "code"), [(ASKED, 0), ({}, 0), ({"orders": b"2"}, 1)])
def test_a_yes_does_not_apply_to_a_topic_that_was_created_again(monkeypatch, later, code):
    copies = dict(ASKED)
    admin = AsyncMock()
    admin.describe_links.side_effect = lambda _: [
        SimpleNamespace(topics=[SimpleNamespace(name=each, state=MirrorState.COPYING) for each in copies])
    ]
    admin.known_topics.side_effect = lambda names: [
        SimpleNamespace(name=each, topic_id=copies[each]) for each in names if each in copies
    ]

    def agree_late(look, *_):
        asyncio.run(look(admin))
        copies.clear()
        copies.update(later)

    module = "raftkafka.cli.commands.link"
    monkeypatch.setattr(f"{module}.losses.of_topics", AsyncMock(return_value=[]))
    monkeypatch.setattr(f"{module}.command.confirm_deletion", agree_late)
    monkeypatch.setattr(f"{module}.command.ask", lambda _servers, _timeout_ms, call: asyncio.run(call(admin)))
    assert main(["link", "delete", "move", "--delete-topics"]) == code
    assert admin.delete_link.await_count == 1 - code
