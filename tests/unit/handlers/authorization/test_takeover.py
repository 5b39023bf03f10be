"""The order of a takeover needs ALTER on the cluster besides ALTER_CONFIGS, and is audited."""

import json
import logging

import pytest

from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigs,
    AlterConfigsResource,
    AlterOperation,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.takeover import CONFIG
from tests.support.rights import grants
from tests.support.rights.checked import errors_in
from tests.unit.handlers.authorization.simulated_node import SimulatedNode

pytestmark = pytest.mark.long

NEEDS = ("ALTER CLUSTER kafka-cluster", "ALTER_CONFIGS CLUSTER kafka-cluster")
REFUSED = {ErrorCode.CLUSTER_AUTHORIZATION_FAILED}
ORDER = AlterableConfig(name=CONFIG, value="keep:none")
WITHDRAWAL = AlterableConfig(name=CONFIG, operation=AlterOperation.DELETE)


@pytest.fixture
def node():
    node = SimulatedNode()
    yield node
    node.close()


def errors(node, api, needs, *configs):
    resource = AlterConfigsResource(resource_type=ResourceType.BROKER, resource_name="", configs=configs)
    return errors_in(node.ask(api(resources=(resource,)), node.user_with(grants.exactly(*needs))))


def audited(caplog):
    lines = [json.loads(each.getMessage()) for each in caplog.records if each.name == "raftkafka.audit"]
    return [(each["event"], each.get("operation") or each.get("order")) for each in lines]


@pytest.mark.parametrize(("api", "withdrawal"), [(AlterConfigs, ()), (IncrementalAlterConfigs, (WITHDRAWAL,))])
def test_only_a_user_with_both_permissions_gives_or_withdraws_an_order(node, caplog, api, withdrawal):
    caplog.set_level(logging.INFO, "raftkafka.audit")
    for need in NEEDS:
        assert errors(node, api, [need], ORDER) == REFUSED
    assert not node.parts.store.image.broker_configs
    assert audited(caplog) == [("refused", "ALTER_CONFIGS"), ("refused", "ALTER")]

    assert not errors(node, api, NEEDS, ORDER)
    assert audited(caplog)[-1] == ("takeover ordered", "keep:none")
    assert errors(node, api, NEEDS[1:], *withdrawal) == REFUSED
    assert not errors(node, api, NEEDS, *withdrawal)
    assert audited(caplog)[-1] == ("takeover withdrawn", None)
