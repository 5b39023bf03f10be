"""A config that is accepted has its effect, or says that it has none."""

from pathlib import Path

import pytest

import raftkafka
from raftkafka.broker.configs.view import documentation
from raftkafka.broker.controller.ignored_configs import IgnoredConfigsLog
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.metadata.ignored_configs import IGNORED
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigsResource,
    AlterOperation,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.settings.topics import TOPIC_CONFIGS, WITHOUT_EFFECT
from raftkafka.settings.values import LogSettings
from raftkafka.storage.config import log_config

READ_ELSEWHERE = {
    "errors.deadletterqueue.group.enable": "model/dead_letters.py",
    "follower.replication.throttled.replicas": "broker/fetch/throttle.py",
    "leader.replication.throttled.replicas": "broker/fetch/throttle.py",
    "min.insync.replicas": "broker/replication/reconciler.py",
    "remote.log.delete.on.disable": "metadata/applying/configs.py",
    "share.delivery.rate": "model/queues.py",
    "share.keys.enable": "model/queues.py",
    "tasks.application": "model/queues.py",
    "unclean.leader.election.enable": "metadata/election.py",
}
"""The topic configs that are no part of a log's config, each with a module that reads it."""


class Watched(dict):
    """The configs of a tiered topic. It notes the names that are asked for."""

    def __init__(self):
        super().__init__({"remote.storage.enable": "true"})
        self.asked = set()

    def get(self, name, default=None):
        self.asked.add(name)
        return super().get(name, default)


def test_each_accepted_topic_config_is_either_read_or_listed_as_ignored():
    log_config(LogSettings(), configs := Watched())
    for name, module in READ_ELSEWHERE.items():
        source = (Path(raftkafka.__file__).parent / module).read_text(encoding="utf-8")
        assert any(f'"{name}"' in source.replace("{side}", side) for side in ("leader", "follower")), name
    assert {*TOPIC_CONFIGS, *WITHOUT_EFFECT} - configs.asked - set(READ_ELSEWHERE) == set(IGNORED[ResourceType.TOPIC])


def test_the_documentation_says_which_configs_have_no_effect():
    for kind, names in ((ResourceType.TOPIC, [*TOPIC_CONFIGS, *WITHOUT_EFFECT]), (ResourceType.GROUP, GROUP_CONFIGS)):
        assert all(documentation(kind, name) for name in names)
        assert {name for name in names if "no effect" in documentation(kind, name)} == set(IGNORED[kind])
    assert not any(why == "None" for reasons in IGNORED.values() for why in reasons.values())
    assert "no effect" in documentation(ResourceType.BROKER, "num.io.threads")
    assert "no effect" not in documentation(ResourceType.BROKER, "log.flush.interval.messages")


@pytest.mark.parametrize("kind", [ResourceType.TOPIC, ResourceType.GROUP, ResourceType.BROKER])
async def test_the_controller_logs_an_ignored_config_once_and_only_if_it_is_set(kind, caplog):
    lines, name = IgnoredConfigsLog(), min(IGNORED[kind])

    def alter(name, operation=AlterOperation.SET, **fields):
        configs = (AlterableConfig(name=name, operation=operation, value="1"),)
        resource = AlterConfigsResource(resource_type=kind, resource_name="1", configs=configs)
        lines.altered(IncrementalAlterConfigs(resources=(resource,), **fields))

    alter(name, AlterOperation.DELETE)
    alter(name, validate_only=True)
    alter("flush.ms")
    assert caplog.messages == []
    alter(name)
    alter(name)
    assert caplog.messages == [f"{kind.name.lower()} '1': {name} has no effect: {IGNORED[kind][name]}"]


async def test_the_controller_logs_the_ignored_configs_of_a_topic_that_it_creates(caplog):
    request = CreateTopics(topics=(NewTopic(name="t", configs=(("preallocate", "true"), ("flush.ms", "1"))),))
    for commands in ((), ("a command",)):
        IgnoredConfigsLog().created(request, Decision(commands=commands, respond=None))
    assert caplog.messages == ["topic 't': preallocate has no effect: segments grow as they are written"]
