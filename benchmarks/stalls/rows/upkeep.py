"""Plans and goals of the controller, and the removal of a broker. The rows leave every replica on the first broker."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from benchmarks.stalls import contents
from benchmarks.stalls.row import ask, nothing
from benchmarks.stalls.rows.nodes import ABSENT, registration
from benchmarks.stalls.scene import Scene, until
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep, SetMachine, UnregisterBroker, UpkeepAction
from raftkafka.model.errors import ErrorCode

_DRAIN = AlterUpkeep(action=UpkeepAction.DRAIN, node_ids=(2,))


async def _balance(scene: Scene, *, validate_only: bool = False) -> AlterUpkeep:
    """A broker that is down would prevent the balance."""
    await scene.operator.ask(UnregisterBroker(broker_id=ABSENT), allowed=[ErrorCode.BROKER_ID_NOT_REGISTERED])
    return AlterUpkeep(action=UpkeepAction.BALANCE, validate_only=validate_only)


async def _drain(scene: Scene) -> AlterUpkeep:
    await contents.place(scene, 2)
    return _DRAIN


async def _is_reached(scene: Scene) -> bool:
    goals = await scene.operator.ask(DescribeUpkeep())
    return not (goals["balancing"] or goals["moving"] or any(each["replicas"] for each in goals["draining"]))


async def _restore(scene: Scene, responses: object) -> bool:
    await scene.operator.ask(_DRAIN)
    await until(lambda: _is_reached(scene))
    await scene.operator.ask(replace(_DRAIN, action=UpkeepAction.CANCEL))
    return True


async def _unregister(scene: Scene) -> UnregisterBroker:
    await (await scene.as_node(ABSENT)).ask(replace(registration(scene), held=()))
    return UnregisterBroker(broker_id=ABSENT)


async def _machine(scene: Scene) -> SetMachine:
    return SetMachine(broker_id=1, broker_epoch=await scene.node.order("broker_epoch"), machine=scene.fresh("machine"))


def _a_third(scene: Scene) -> int:
    return scene.size // 3


_TWO_BROKERS: dict[str, Any] = {"needs": ("wide", "second"), "without": "replicas"}
_MOVING = _TWO_BROKERS | {"done": _is_reached, "check": _restore, "jobs": ("upkeep", "disk report", "guard of moves")}

ROWS = [
    *ask(DescribeUpkeep, lambda s: DescribeUpkeep(), clients=1_000, items=nothing),
    *ask(SetMachine, _machine, as_node=1, items=nothing),
    *ask(UnregisterBroker, _unregister, items=nothing),
    *ask(AlterUpkeep, lambda s: _balance(s, validate_only=True), "planning for many topics", items=nothing),
    *ask(AlterUpkeep, lambda s: _balance(s, validate_only=True), "planning", items=_a_third, **_TWO_BROKERS),
    *ask(AlterUpkeep, _balance, "balancing", items=_a_third, **_MOVING),
    *ask(AlterUpkeep, _drain, "draining", items=_a_third, **_MOVING),
]
