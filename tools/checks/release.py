"""What `make release-check` runs: every test with all its examples, every version, and fresh seeds.

An interrupted run repeats its unfinished parts, so split a part that takes much more than 20 minutes.
"""

from tools.checks.part import Part, with_pytest

LIMIT_S = 8 * 3600
"""A patient part may wait for most of the run."""
ENVIRONMENT: dict[str, str] = {}

PYTHONS = ("3.11", "3.12", "3.13", "3.14", "3.15")
SEEDS = {
    "cluster": "--seeds 150",
    "transactions": "--seeds 100 --seconds 5",
    "pipelines": "--seeds 200",
    "upkeep": "--seeds 100",
    "containment": "--seeds 100",
    "groups": "--seeds 100",
    "shares": "--seeds 100 --seconds 5",
    "jobs": "--seeds 300",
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
_PREVIOUS = "python -m tests.compatibility.previous"
_KAFKAS = "jars-kafka-4.4 jars-kafka-2.8 jars-kafka-2.4"


def _integration(name: str, folders: str, needs: str = "") -> Part:
    return Part(f"integration-{name}", tests=" ".join(f"integration/{each}" for each in folders.split()), needs=needs)


def _conformance(name: str, files: str, needs: str) -> Part:
    return Part(name, tests=" ".join(f"conformance/{each}" for each in files.split()), needs=needs)


def _client_tests(name: str, files: str, jars: str = "") -> Part:
    """All clients are built before any of them runs, because a build replaces their files."""
    return _conformance(name, files, f"jars-kafka-4.4 {jars} conformance-clients")


PARTS = with_pytest(
    [
        Part("unit", tests="unit"),
        _integration("backup", "backup", needs=".tools/stores"),
        _integration("benchmarks", "benchmarks", needs=".tools/stores"),
        _integration("clients", "client groups share_groups transactions"),
        _integration("tools", "http_api kafka_scripts rk schemas testing zookeeper"),
        _integration("clusters", "balancing lifecycle links raft replication"),
        Part("integration", tests="integration"),
        Part("other-tests", tests="."),
        Part("endings", tests="integration/client/endings"),
        Part("stores", tests="integration/stores", needs=".tools/stores"),
        Part("ceph", tests="integration/stores/test_ceph.py"),
        Part("chaos-tests", tests="integration/chaos", needs=".tools/stores"),
        Part("disasters", tests="integration/chaos/test_disaster.py", needs=".tools/stores"),
        Part(
            "remote-records",
            tests="integration/chaos/test_bad_objects.py integration/chaos/test_ten_times.py",
            needs=".tools/stores jars-kafka-4.4",
        ),
        Part("demo", commands=("make demo",)),
        Part("pages", tests="manual/pages", needs="jars-kafka-4.4"),
        Part("examples", tests="manual/examples deployment/platforms"),
        Part("console", tests="integration/console"),
        Part("docs", tests="manual/pages/test_site.py", commands=("make docs",)),
        Part("rights", tests="integration/rights"),
        Part("rights-1", commands=(f"python -m tests.integration.rights {_FRESH} --count 20",)),
        Part("rights-2", commands=("python -m tests.integration.rights --first $((RAFTKAFKA_SEED + 20)) --count 20",)),
        Part("upgrade", tests="compatibility/test_upgrade*.py"),
        Part("previous-pages", commands=(f"{_PREVIOUS} pages",)),
        Part("previous-examples", commands=(f"{_PREVIOUS} examples",)),
        Part("previous-unit", commands=(f"{_PREVIOUS} unit",)),
        *[
            Part(f"previous-integration-{share}", commands=(f"{_PREVIOUS} integration --share {share} --of 4",))
            for share in range(1, 5)
        ],
        Part("previous-runbooks", commands=(f"{_PREVIOUS} runbooks",), needs="jars-kafka-4.4 jars-mirror-4.3"),
        Part("previous-console", commands=(f"{_PREVIOUS} console",)),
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
        _client_tests("releases", "test_client_releases.py"),
        _client_tests("clients", "test_kafka_clients.py test_franz_go_suite.py test_kcat.py test_registry_clients.py"),
        _client_tests("groups", "test_consumer_protocol.py"),
        _client_tests("shares", "test_share_groups.py"),
        _client_tests("logins", "test_security.py test_logins.py test_plain_frames.py"),
        _client_tests("exactly-once", "test_transactions.py", "jars-streams-3.9"),
        _conformance("avro", "test_avro_schemas.py", "jars-kafka-4.4 jars-avro"),
        _conformance("links", "links", _KAFKAS),
        _conformance("programs", "programs", "conformance-programs"),
        _conformance("tools", "test_scripts*.py test_quickstart.py zookeeper", _KAFKAS),
        _conformance("suites", "kafka_suites", "jars-kafka-4.4 jars-suites-4.4"),
        _conformance("conformance", ".", f"{_KAFKAS} jars-mirror-4.3 conformance-clients"),
        Part("kazoo", commands=("make conformance-kazoo",), needs=".venv/.installed-kazoo"),
        Part("runbooks", tests="manual/runbooks", needs="jars-kafka-4.4 jars-mirror-4.3"),
        Part("alerts", commands=("python -m tests.manual.alerts.run",)),
        Part("systemd", commands=("python -m tests.deployment.systemd",)),
        Part("machines", commands=("python -m tests.deployment.machines --only life",)),
        Part("machines-upgrade", commands=("python -m tests.deployment.machines --only upgrade",)),
        Part(
            "containers",
            tests="deployment/containers",
            commands=("python -m tests.deployment.containers.start_time",),
            needs=".tools/compose",
        ),
        Part("chart", tests="deployment/chart", needs=".tools/kubernetes"),
        Part("chaos", commands=(f"python -m tests.integration.chaos.run {_FRESH} --rounds 1",)),
        Part("registrations", commands=("python -m tests.integration.chaos.registrations --seed $RAFTKAFKA_SEED",)),
        Part("power-cuts", commands=("python -m tests.integration.chaos.power_cuts --seed $RAFTKAFKA_SEED",)),
        Part("soak", commands=(_CHURN,)),
        Part("soak-sanitized", commands=(f"python -m tests.fuzz.sanitized {_CHURN} --minutes 10 --no-memory",)),
        Part("idle-connections", commands=("python -m benchmarks soak --only idle idle-tls",)),
        Part("pythons", commands=(f"python -m tests.deployment.platforms.pythons {' '.join(PYTHONS)}",)),
        Part("floors", commands=("make test-floors",), needs=".venv/.installed-lock"),
        Part("applications", commands=("make test-applications",)),
        Part("fuzz", commands=("make fuzz SEED=$RAFTKAFKA_SEED",)),
        Part("fuzz-compiled", commands=("make fuzz-compiled SECONDS=120 SEED=$RAFTKAFKA_SEED",)),
        Part("sim-raft", commands=("make sim-raft SEEDS=200 FIRST=$RAFTKAFKA_SEED",)),
        Part("wheels", commands=(f"make wheels PYTHONS='{' '.join(PYTHONS)}'",), needs=".venv/.installed-wheels"),
        Part("lint", commands=("make lint",), needs="linters", is_patient=True),
        Part("simulator", tests="simulation", is_patient=True),
        Part(
            "enumeration",
            tests="simulation/enumeration",
            commands=("python -m tests.simulation.enumeration --jobs 2 --seed $RAFTKAFKA_SEED",),
            is_patient=True,
        ),
        Part(
            "both-appends",
            commands=(f"python -m tests.simulation --scenario all {_FRESH} --seeds 5 --both-appends",),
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
    ],
    "--durations 10 -p tools.checks.early_reports",
)
