"""All scenarios with their deliberate bugs. The commands and the tests run whatever is listed here."""

from __future__ import annotations

from tests.simulation import mutations as cluster
from tests.simulation import zookeeper_mutations as zookeeper
from tests.simulation.backup import mutations as backup
from tests.simulation.careless import mutations as careless
from tests.simulation.consumer_groups import mutations as groups
from tests.simulation.containment import mutations as containment
from tests.simulation.everything import mutations as everything
from tests.simulation.jobs import mutations as jobs
from tests.simulation.journal import mutations as journal
from tests.simulation.keys import mutations as keys
from tests.simulation.links import mutations as links
from tests.simulation.pipelines import mutations as pipelines
from tests.simulation.queues import mutations as queues
from tests.simulation.schedules import mutations as schedules
from tests.simulation.shares import mutations as shares
from tests.simulation.standby import mutations as standby
from tests.simulation.tasks import mutations as tasks
from tests.simulation.tiers import mutations as tiers
from tests.simulation.transactions import mutations as transactions
from tests.simulation.upkeep import mutations as upkeep
from tests.simulation.weeks import mutations as weeks

DEFAULT = "cluster"
HUNTS = {
    DEFAULT: cluster.HUNTS,
    "transactions": transactions.HUNTS,
    "pipelines": pipelines.HUNTS,
    "groups": groups.HUNTS,
    "shares": shares.HUNTS,
    "queues": queues.HUNTS,
    "keys": keys.HUNTS,
    "jobs": jobs.HUNTS,
    "tasks": tasks.HUNTS,
    "links": links.HUNTS,
    "standby": standby.HUNTS,
    "upkeep": upkeep.HUNTS,
    "containment": containment.HUNTS,
    "zookeeper": zookeeper.HUNTS,
    "journal": journal.HUNTS,
    "tiers": tiers.HUNTS,
    "backup": backup.HUNTS,
    "careless": careless.HUNTS,
    "weeks": weeks.HUNTS,
    "schedules": schedules.HUNTS,
    "everything": everything.HUNTS,
}
SCENARIOS = {name: each.scenario for name, each in HUNTS.items()}
SELECTIONS = {name: [name] for name in HUNTS} | {"all": list(HUNTS), "others": list(HUNTS)[1:]}
"""The values of the option `--scenario`."""
