"""What `make nightly` runs: the searches with fresh seeds, the whole checks beside the programs of others, and the parts
that CI leaves out while their inputs stay.

An interrupted run repeats its unfinished parts, so split a part that takes much more than 20 minutes.
"""

from dataclasses import replace

from tools.checks import ci
from tools.checks.part import Part, below, with_pytest

LIMIT_S = 8 * 3600
"""A patient part may wait for most of the run."""
ENVIRONMENT: dict[str, str] = {}

SEEDS = {
    "cluster": "--seeds 150",
    "transactions": "--seeds 100 --seconds 5",
    "pipelines": "--seeds 200",
    "upkeep": "--seeds 100",
    "containment": "--seeds 100",
    "groups": "--seeds 100",
    "shares": "--seeds 100 --seconds 5",
    "queues": "--seeds 100",
    "keys": "--seeds 200",
    "jobs": "--seeds 300",
    "tasks": "--seeds 200",
    "links": "--seeds 50",
    "standby": "--seeds 200",
    "zookeeper": "--seeds 100",
    "journal": "--seeds 2000",
    "tiers": "--seeds 200",
    "backup": "--seeds 200",
    "careless": "--seeds 200",
    "weeks": "--seeds 200",
    "schedules": "--seeds 200",
    "everything": "--seeds 50",
}
_FRESH = "--first $RAFTKAFKA_SEED"
_HUNT = "python -m tests.simulation.mutation_table"
_CHURN = "python -m benchmarks soak --only churn --seed $RAFTKAFKA_SEED"
_KAFKAS = "jars-kafka-4.4 jars-kafka-2.8 jars-kafka-2.4"


def _conformance(name: str, files: str, needs: str) -> Part:
    return Part(name, tests=below("conformance", files), needs=needs)


def _client_tests(name: str, files: str, jars: str = "") -> Part:
    """All clients are built before any of them runs, because a build replaces their files."""
    return _conformance(name, files, f"jars-kafka-4.4 {jars} conformance-clients")


TESTS = with_pytest(
    [
        Part("tests", tests=".", needs=".tools/stores"),
        Part("storms", tests="integration/chaos", needs=".tools/stores jars-kafka-4.4"),
        Part("disasters", tests="integration/chaos/test_disaster.py", needs=".tools/stores"),
        Part("judges", tests="conformance", needs="conformance-jars conformance-clients"),
        Part("suites", tests="conformance/kafka_suites", needs="conformance-jars"),
        _client_tests("releases", "test_client_releases.py"),
        _client_tests("clients", "test_kafka_clients.py test_kcat.py test_registry_clients.py"),
        _client_tests("groups", "test_consumer_protocol.py"),
        _client_tests("shares", "test_share_groups.py"),
        _client_tests("logins", "test_security.py test_logins.py test_plain_frames.py"),
        _client_tests("exactly-once", "test_transactions.py", "jars-streams-3.9"),
        _conformance("links", "links", "conformance-jars conformance-programs"),
        _conformance("programs", "programs", "conformance-jars conformance-programs"),
        _conformance("tools", "test_scripts*.py test_quickstart.py zookeeper", _KAFKAS),
        Part("kazoo", commands=("make conformance-kazoo",), needs=".venv/.installed-kazoo"),
        Part("stores", tests="integration/stores", needs=".tools/stores"),
        Part("ceph", tests="integration/stores/test_ceph.py"),
        Part("systemd", commands=("python -m tests.deployment.systemd",)),
        Part("machines-repairs", commands=("python -m tests.deployment.machines --only repairs",)),
        Part("machines", commands=("python -m tests.deployment.machines --only life",)),
        Part(
            "containers",
            tests="deployment/containers",
            commands=("python -m tests.deployment.containers.start_time",),
            needs=".tools/compose",
        ),
        Part("chart", tests="deployment/chart", needs=".tools/kubernetes"),
        Part("pages", tests="manual/pages", needs="jars-kafka-4.4"),
        Part("runbooks", tests="manual/runbooks", needs="conformance-jars"),
        Part("simulator", tests="simulation", is_patient=True),
    ],
    "--level nightly --durations 10 -p tools.checks.early_reports",
)
PARTS = [
    *[replace(part, name=ci.PREFIX + part.name) for part in ci.PARTS if part.inputs],
    *TESTS,
    Part(
        "examples",
        commands=(
            "python -m pytest --level core,long,release tests/unit tests/integration/http_api tests/integration/client/endings",
        ),
    ),
    Part("uncompiled", commands=ci.UNCOMPILED),
    Part("rights-1", commands=(f"python -m tests.integration.rights {_FRESH} --count 20",)),
    Part("rights-2", commands=("python -m tests.integration.rights --first $((RAFTKAFKA_SEED + 20)) --count 20",)),
    Part(
        "histories",
        commands=(
            f"python -m tests.conformance.histories {_FRESH} --count 1000",
            f"python -m tests.conformance.histories.compaction {_FRESH} --count 200",
        ),
        needs="jars-kafka-4.4",
    ),
    Part(
        "wrong-answers",
        commands=(f"python -m tests.conformance.histories.falsifying {_FRESH}",),
        needs="jars-kafka-4.4",
    ),
    Part(
        "histories-with-rights",
        commands=(
            f"python -m tests.conformance.histories {_FRESH} --count 200 --rights",
            f"python -m tests.conformance.histories {_FRESH} --count 50 --allow-everyone",
        ),
        needs="jars-kafka-4.4",
    ),
    Part("streams", commands=(f"python -m tests.simulation.streams {_FRESH} --seeds 200",), is_patient=True),
    Part("chaos", commands=(f"python -m tests.integration.chaos.run {_FRESH} --rounds 1",)),
    Part("registrations", commands=("python -m tests.integration.chaos.registrations --seed $RAFTKAFKA_SEED",)),
    Part("power-cuts", commands=("python -m tests.integration.chaos.power_cuts --seed $RAFTKAFKA_SEED",)),
    Part("soak", commands=(_CHURN,)),
    Part("soak-sanitized", commands=(f"python -m tests.fuzz.sanitized {_CHURN} --minutes 10 --no-memory",)),
    Part("idle-connections", commands=("python -m benchmarks soak --only idle idle-tls",)),
    Part("fuzz", commands=("make fuzz SEED=$RAFTKAFKA_SEED",)),
    Part("fuzz-compiled", commands=("make fuzz-compiled SECONDS=600 SEED=$RAFTKAFKA_SEED",)),
    Part("sim-raft", commands=("make sim-raft SEEDS=200 FIRST=$RAFTKAFKA_SEED",)),
    Part(
        "enumeration",
        commands=("python -m tests.simulation.enumeration --jobs 2 --seed $RAFTKAFKA_SEED",),
        is_patient=True,
    ),
    *[Part(f"bugs-{name}", commands=(f"{_HUNT} --scenario {name}",), is_patient=True) for name in SEEDS],
    *[
        Part(
            f"seeds-{name}",
            commands=(f"python -m tests.simulation --scenario {name} {_FRESH} {how}",),
            is_patient=True,
        )
        for name, how in SEEDS.items()
    ],
]
