"""A storm of losses takes few lines, and none of its records is left out of them."""

from __future__ import annotations

import logging

from raftkafka.coordinators.rules.shares.losses import Loss, Lost
from raftkafka.coordinators.shares.loss_log import PARTITIONS_SHOWN, LossLog


def test_the_first_loss_is_logged_at_once_and_the_others_are_summed_up(caplog):
    log = LossLog()
    for offset in (0, 2, 4, 6):
        log.note("g", "jobs-0", Loss.EXHAUSTED, Lost(1, offset, offset))
    assert len(caplog.messages) == 1
    log.flush()
    assert "g has given up 3 records (3 among offsets 2 to 6 of jobs-0): they reached" in caplog.messages[1]
    log.note("g", "jobs-0", Loss.EXHAUSTED, Lost(1, 7, 7))
    assert len(caplog.messages) == 2
    log.flush()
    log.flush()
    log.note("g", "jobs-0", Loss.EXHAUSTED, Lost(1, 8, 8))
    assert len(caplog.messages) == 4


def test_a_line_names_only_some_partitions_but_counts_all(caplog):
    log = LossLog()
    for index in range(1 + PARTITIONS_SHOWN + 5):
        log.note("g", f"jobs-{index}", Loss.DELETED, Lost(2, 0, 1))
    log.flush()
    assert f"has lost {2 * (PARTITIONS_SHOWN + 5)} expired records" in caplog.messages[1]
    assert f"of jobs-{PARTITIONS_SHOWN}, 5 more partitions)" in caplog.messages[1]


def test_each_group_and_cause_has_its_own_first_line_and_compaction_is_no_warning(caplog):
    log = LossLog()
    with caplog.at_level(logging.INFO, "raftkafka.shares"):
        for group, loss in (("a", Loss.DELETED), ("b", Loss.DELETED), ("a", Loss.COMPACTED)):
            log.note(group, "jobs-0", loss, Lost(1, 0, 0))
    assert [each.levelname for each in caplog.records] == ["WARNING", "WARNING", "INFO"]
