"""Release 0.6.0 reads offsets that have tagged fields, so they need no feature level."""

from __future__ import annotations

import json
import subprocess

import pytest

from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord, encode
from tests.support.release import RELEASE_0_6_0, release

pytestmark = pytest.mark.timeout(900)

LOAD = """
import json, sys
from raftkafka.group.effects import GroupLimits, Now
from raftkafka.group.loading import LoadedGroups

loaded = LoadedGroups(GroupLimits())
for key, value in json.load(sys.stdin):
    loaded.feed(bytes.fromhex(key), bytes.fromhex(value))
(group,) = loaded.groups(Now(loop_s=0.0, wall_ms=0))
rows = [[*place, it.offset, it.leader_epoch, it.metadata, it.commit_timestamp_ms] for place, it in group.offsets]
json.dump([loaded.unreadable, hasattr(group.offsets.get("t", 0), "topic_id"), rows], sys.stdout)
"""


def loaded_by(commit, records):
    old = release(commit)
    written = json.dumps([[each.hex() for each in encode(record, b"o" * 16)] for record in records])
    ended = subprocess.run(
        [old.python, "-c", LOAD], cwd=old.directory, input=written, capture_output=True, text=True, check=True
    )
    return json.loads(ended.stdout)


def test_a_coordinator_of_release_0_6_0_takes_a_negative_offset_for_none_and_skips_the_time_of_expiry():
    written = []
    for partition, offset in enumerate((-2, -1, 4)):
        value = CommittedOffset(offset=offset, commit_timestamp_ms=9, expire_timestamp_ms=99, topic_id=b"t" * 16)
        written.append(OffsetRecord(group_id="g", topic="t", partition=partition, value=value))
    rows = [["t", partition, offset, -1, "", 9] for partition, offset in enumerate((-1, -1, 4))]
    assert loaded_by(RELEASE_0_6_0, written) == [0, True, rows]
