"""What `.ci/run` runs after `make test`: the linters, the tests of the level `long`, and fixed seeds.

Long parts come first, so that the short ones fill the end of a run.
"""

from tools.checks.part import Part, with_pytest

SEED = 1
LIMIT_S = 70 * 60
"""It ends a part that hangs. A patient part gets little processor time until the others are done."""
ENVIRONMENT = {"RAFTKAFKA_EXAMPLES": "0.1", "RAFTKAFKA_RAFT_SEEDS": "2"}

_SCENARIOS = "python -m tests.simulation --scenario all"
_BUILD = "pyproject.toml setup.py MANIFEST.in requirements.lock Makefile tools/conda.lock .ci tests/support"
_NODE_START = f"{_BUILD} raftkafka/node raftkafka/settings raftkafka/compiled raftkafka/listeners/http"
_DEPLOYMENT = f"{_NODE_START} deploy raftkafka/operations raftkafka/cli"
_CLIENTS = (
    "client_releases",
    "client_stories",
    "kafka_clients",
    "kcat",
    "consumer_protocol",
    "share_groups",
    "security",
    "registry_clients",
    "plain_frames",
)

PARTS = with_pytest(
    [
        Part("integration", tests="integration"),
        Part(
            "image-and-chart",
            tests="deployment/containers deployment/chart",
            needs=".tools/compose .tools/kubernetes",
            inputs=f"{_DEPLOYMENT} .dockerignore docs/operations ops/prometheus",
        ),
        Part("long", tests="."),
        Part("chaos", tests="integration/chaos integration/client/endings"),
        Part(
            "stores",
            tests="integration/stores",
            needs=".tools/stores",
            inputs=f"{_BUILD} raftkafka/adapters/stores raftkafka/storage/tier raftkafka/storage/backup "
            "raftkafka/broker/object_store raftkafka/broker/tiering raftkafka/broker/backup",
        ),
        Part("clients", tests=" ".join(f"conformance/test_{each}.py" for each in _CLIENTS), needs="clients-ci"),
        Part(
            "histories",
            tests="conformance/histories",
            commands=(
                "python -m tests.conformance.histories --first 1 --count 100 --repeatable",
                "python -m tests.conformance.histories --first 1 --count 30 --rights --repeatable",
                "python -m tests.conformance.histories.compaction --first 1 --count 10",
            ),
            needs="jars-kafka-4.4",
        ),
        Part(
            "machines",
            commands=("python -m tests.deployment.machines --only short",),
            inputs=f"{_DEPLOYMENT} tests/deployment/machines tests/deployment/systemd docs/operations ops/prometheus",
        ),
        Part(
            "systemd",
            commands=("python -m tests.deployment.systemd --short",),
            inputs=f"{_DEPLOYMENT} tests/deployment/systemd",
        ),
        Part("kafka", tests="conformance", needs="jars-kafka-4.4"),
        Part(
            "newest-python",
            commands=("python -m tests.deployment.platforms.pythons --short 3.15",),
            inputs=f"{_BUILD} raftkafka/compiled deploy/interpreters.py tests/deployment/platforms",
        ),
        Part("upgrade", tests="compatibility/test_upgrade.py"),
        Part(
            "runbooks",
            tests="manual/runbooks",
            commands=("python -m tests.manual.alerts.run RaftKafkaNodeDown",),
            inputs=f"{_BUILD} ops tests/manual/alerts raftkafka/cli raftkafka/adapters/metrics",
        ),
        Part(
            "flink",
            tests="conformance/programs",
            needs="jars-flink",
            inputs=f"{_BUILD} raftkafka/wire/kafka raftkafka/transaction raftkafka/broker/transactions",
        ),
        Part(
            "console",
            tests="integration/console",
            inputs=f"{_BUILD} raftkafka/console raftkafka/listeners/http raftkafka/client/admin",
        ),
        Part(
            "docs",
            tests="manual/pages/test_site.py",
            commands=("make docs",),
            inputs=f"{_BUILD} tools/site docs *.md",
        ),
        Part("rights", tests="integration/rights"),
        Part("lint", commands=("make lint",), needs="linters", is_patient=True),
        Part("simulator-1", tests="simulation/test_[a-l]*.py", is_patient=True),
        Part("simulator-2", tests="simulation", is_patient=True),
        Part(
            "seeds",
            commands=(
                f"{_SCENARIOS} --first 2 --seeds 1 --both-appends",  # in this seed, the journals wrap
                f"{_SCENARIOS} --first 3 --seeds 2",
            ),
            is_patient=True,
        ),
        Part("streams", tests="simulation/streams", is_patient=True),
        Part("extremes", tests="simulation/extremes", is_patient=True),
        Part(
            "enumeration",
            tests="simulation/enumeration",
            commands=("python -m tests.simulation.enumeration --every 40",),
            is_patient=True,
        ),
        Part(
            "fuzz",
            commands=(
                "python -m tests.fuzz.kafka --frames 20000",
                "python -m tests.fuzz.records --sections 10000",
                "python -m tests.fuzz.sifting --logs 2000",
                "python -m tests.fuzz.zookeeper --frames 20000",
            ),
        ),
    ],
    "--level long --durations 10",
)
