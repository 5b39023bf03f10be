"""The mirror of a queue has its source's groups, or else keeps everything."""

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import QUEUES
from raftkafka.model.queues import APPLICATION_CONFIG, GROUPS_CONFIG
from raftkafka.ports.source import SourceConfig
from raftkafka.services.links.controller.metadata.topic_configs import KEEPS_ALL, translated
from raftkafka.settings.values import LogSettings

ORDINARY = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "5"}
QUEUE = {**ORDINARY, GROUPS_CONFIG: "g", APPLICATION_CONFIG: "shop"}


def told(configs):
    return {name: SourceConfig(value, True) for name, value in configs.items()}


def test_the_groups_come_and_go_with_those_of_the_source():
    assert translated(told(QUEUE), LogSettings(), ORDINARY, is_new=False).configs == QUEUE
    assert translated(told(ORDINARY), LogSettings(), QUEUE, is_new=False).configs == ORDINARY


def test_the_groups_stay_while_the_source_does_not_tell_its_configs():
    for answer in ({}, ApiError(ErrorCode.UNSUPPORTED_VERSION)):
        assert translated(answer, LogSettings(), QUEUE, is_new=False).configs == QUEUE


def test_a_cluster_below_the_level_keeps_everything_and_says_why():
    translation = translated(told(QUEUE), LogSettings(), {}, is_new=True, level=QUEUES - 1)
    assert translation.configs == KEEPS_ALL
    assert [each for each in translation.problems if GROUPS_CONFIG in each and "rk cluster upgrade" in each]
