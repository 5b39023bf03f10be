"""What a restore keeps as text in the metadata. A controller of any later release must read exactly these forms."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.metadata.decide import restores
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.backup.controller import restore_gaps
from raftkafka.services.backup.controller.restore_fill import Fills
from raftkafka.services.backup.controller.restore_gaps import Gap

KEY = TopicIdPartition(b"0123456789abcdef", 1)


def restore_with(*notes):
    return SimpleNamespace(report=SimpleNamespace(notes=notes))


@pytest.mark.parametrize("value", ["", "saved", "a=b", " a, b; c\n", "the request sets the config x=y", "한글"])
def test_any_value_of_a_config_is_read_back(value):
    notes = restores.config_notes(RestoreBackup(restore_id="id", configs=(("key", "replaced"), ("key", value))))
    assert notes == [f"the request sets the config key={value}"]
    other_note = "users who return with their saved passwords: the request sets the config retention.ms=1"
    assert restores.overrides_of(restore_with(*notes, other_note)) == {"key": value}


def test_a_saved_limit_is_fixed_and_replaces_nothing():
    restore = restore_with("the request sets the config retention.ms=saved")
    assert list(restores.requested_configs(restore)) == ["retention.ms"]
    assert restores.overrides_of(restore) == {}


@pytest.mark.parametrize("name", ["t", "to", "offsets", "t-1", "-", "1"])
def test_gaps_are_read_back_whatever_the_name_of_the_topic(name):
    texts = [f"{name}-1 offsets 5 to 10", f"{name}-11 offsets 7 to 9", f"{name}-1 offsets 5 to 9"]
    topic = SimpleNamespace(name=name, mirror=SimpleNamespace(reason=", ".join(texts)))
    image = SimpleNamespace(topics={KEY.topic_id: topic})
    gaps = [Gap(start, end, "") for start, end in [(5, 10), (5, 11), (5, 12), (7, 10)]]
    assert [restore_gaps.is_recorded(image, KEY, each) for each in gaps] == [True, True, False, False]
    assert restore_gaps.summary([topic]) == ", ".join(texts[:2])


@pytest.mark.parametrize("answers", [[BadObjectError("missing")], [b".", BadObjectError("missing")]])
async def test_no_gap_is_stored_if_the_store_lacks_the_restore_point_before_or_after_the_search(answers):
    context = Mock(commit=AsyncMock())
    reader = Mock(get=AsyncMock(side_effect=answers))
    fills = Fills(
        context, reader, prefix="prefix", point=Mock(), saved_partitions={}, next_offsets={}, accepts_gaps=True
    )
    fills._gap_of = AsyncMock(return_value=Gap(0, 1, ""))
    with pytest.raises(BadObjectError):
        await fills._find_gaps([KEY])
    context.commit.assert_not_called()
