"""What `.ci/run` runs after `make test`: the linters, the tests of the level `long`, and fixed seeds.

Every change gets the parts without inputs: the simulator, which has all features, and the core on real nodes. The
tests of one feature on real nodes cost several times as much, so their inputs are the code of that feature.

Long parts come first, so that the short ones fill the end of a run.
"""

from tools.checks.part import ROOT, Part, below, with_pytest

SEED = 1
PREFIX = "ci-"
"""The other runs put it before the names of these parts."""
LIMIT_S = 70 * 60
"""It ends a part that hangs. A patient part gets little processor time until the others are done."""
ENVIRONMENT = {"RAFTKAFKA_EXAMPLES": "0.1", "RAFTKAFKA_RAFT_SEEDS": "2"}
UNCOMPILED = ("RAFTKAFKA_COMPILED=0 make test", "RAFTKAFKA_COMPILED=0 make demo")
"""The other runs have these commands. CI runs only some of the tests uncompiled."""

_SCENARIOS = "python -m tests.simulation --scenario all"
_BUILD = (
    "pyproject.toml setup.py MANIFEST.in requirements.lock Makefile tools/conda.lock tools/*.mk deploy/dist.py .ci "
    ".python-version "
    "tests/support tests/conftest.py tests/integration/conftest.py"
)
_NODE_START = "node settings model/compiled listeners/http"
_DEPLOYMENT = f"{_NODE_START} operations cli _process_one.py _cgroups.py _cores.py"
_FORMATS = "storage record metadata node model/features.py model/encoding adapters/raft"
_STORES = "adapters/stores services/object_store"
_COORDINATORS = (
    "coordinators/rules/groups coordinators/rules/transactions coordinators/groups coordinators/transactions "
    "coordinators/common"
)
_AROUND_COMPILED = below(
    "tests/unit",
    "test_compiled_modules.py record storage listeners adapters broker/partitions broker/fetch broker/produce "
    "client/producer coordinators/groups wire/kafka",
)
"""The tests of the compiled modules and their callers."""
_COMPILED = " ".join(str(path.relative_to(ROOT).with_suffix(".p*")) for path in sorted(ROOT.glob("raftkafka/**/*.pxd")))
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


def _inputs(package: str, others: str = "") -> str:
    """`package` has paths below raftkafka/."""
    return f"{_BUILD} {below('raftkafka', package)} {others}"


def _feature(name: str, folders: str, package: str, others: str = "") -> Part:
    return Part(name, tests=below("integration", folders), inputs=_inputs(package, others))


def _frozen(name: str, kinds: str, package: str) -> Part:
    tests = " ".join(f"compatibility/test_frozen_{each}.py" for each in kinds.split())
    return Part(name, tests=tests, inputs=_inputs(f"{_FORMATS} {package}", "tests/compatibility"))


PARTS = with_pytest(
    [
        Part("integration", tests="integration"),
        Part("long", tests="."),
        _feature(
            "client",
            "client testing",
            "client operations/client_properties adapters/sockets testing wire/native",
            "docs/*/testing.md",
        ),
        _feature(
            "rk",
            "rk kafka_scripts",
            "cli operations client/admin model/text_files.py _input_files.py",
        ),
        _feature("tiering", "tiering", f"{_STORES} storage/tier services/tiering handlers/apis/tiers.py"),
        _feature(
            "backup",
            "backup",
            f"{_STORES} storage/backup services/backup handlers/apis/backup.py cli/commands/backup "
            "coordinators/transactions/backup_hold.py",
        ),
        _feature(
            "links",
            "links",
            "services/links cli/commands/link operations/capture adapters/source operations/rollback",
        ),
        _feature(
            "shares",
            "share_groups",
            "coordinators/rules/shares coordinators/shares handlers/apis/share_*.py client/share client/jobs "
            "client/admin client/retry_*.py "
            "client/producer tasks django cli/commands/worker cli/commands/jobs cli/commands/group",
            "docs/guides/tasks.md docs/guides/testing.md",
        ),
        _feature(
            "schedules",
            "schedules",
            "coordinators/rules/schedules coordinators/schedules handlers/apis/schedules.py cli/commands/schedule",
        ),
        _feature("schemas", "schemas", "schemas services/registry services/schema_log cli/commands/schema"),
        _feature("zookeeper", "zookeeper", "services/zookeeper listeners/zookeeper metadata/znodes"),
        _feature(
            "connections",
            "connections quotas",
            "listeners adapters/sockets wire handlers/requests broker/responses handlers/apis/quotas.py "
            "broker/controller/mutation_quota.py",
        ),
        _feature(
            "security",
            "security",
            "security adapters/tls adapters/oauth.py broker/access handlers/authorization listeners client/http_*.py "
            "handlers/apis/acls.py handlers/apis/users.py handlers/apis/delegation_tokens.py "
            "metadata/decide/acls.py metadata/decide/users.py client/connection settings/security* adapters/sockets",
        ),
        _feature("lifecycle", "lifecycle deploying settings", f"{_DEPLOYMENT} broker/configs", "deploy"),
        _feature("http", "http_api metrics", "console listeners/http adapters/metrics adapters/tracing", "ops"),
        _feature("benchmarks", "benchmarks", "", "benchmarks"),
        _feature("chaos", "chaos", "storage adapters/disk broker/logs", "tests/simulation/checkers"),
        _frozen(
            "frozen",
            "consumer_groups files guards overdue schedules transactions upkeep write_journal",
            f"{_COORDINATORS} coordinators/rules/schedules broker/logs coordinators/schedules",
        ),
        _frozen("frozen-stores", "backup tiers", f"{_STORES} services/tiering services/backup"),
        _frozen("frozen-shares", "queues share_*", "coordinators/rules/shares coordinators/shares"),
        Part(
            "migration",
            tests="compatibility/test_migration*.py",
            inputs=_inputs(f"{_FORMATS} broker/controller broker/membership", "tests/compatibility"),
        ),
        Part(
            "clients",
            tests=" ".join(f"conformance/test_{each}.py" for each in _CLIENTS),
            needs="clients-ci",
            inputs=_inputs(
                "wire/kafka listeners/clients security coordinators/rules/groups coordinators/rules/shares services/registry",
                "tests/conformance",
            ),
        ),
        Part(
            "histories",
            commands=(
                "python -m tests.conformance.histories --first 1 --count 100 --repeatable",
                "python -m tests.conformance.histories --first 1 --count 30 --rights --repeatable",
                "python -m tests.conformance.histories.compaction --first 1 --count 10",
            ),
            needs="jars-kafka-4.4",
            inputs=_inputs(
                f"wire/kafka handlers/apis handlers/authorization {_COORDINATORS} coordinators/rules/shares "
                "storage/cleanup",
                "tests/conformance/histories tests/conformance/pom.xml",
            ),
        ),
        Part("stored-histories", tests="conformance/histories"),
        Part(
            "kafka",
            tests="conformance",
            needs="jars-kafka-4.4",
            inputs=_inputs(
                "wire operations/kafka_scripts security services/links services/tiering services/zookeeper "
                "console/api/links.py console/static/js/pages/link*.js",
                "benchmarks",
            ),
        ),
        Part(
            "image-and-chart",
            tests="deployment/containers deployment/chart",
            needs=".tools/compose .tools/kubernetes",
            inputs=_inputs(_DEPLOYMENT, "deploy .dockerignore docs/operations ops/prometheus"),
        ),
        Part(
            "machines",
            commands=("python -m tests.deployment.machines --only short",),
            inputs=_inputs(
                _DEPLOYMENT,
                "README.md deploy tests/deployment/machines tests/deployment/systemd docs/operations ops/prometheus",
            ),
        ),
        Part(
            "systemd",
            commands=("python -m tests.deployment.systemd --short",),
            inputs=_inputs(_DEPLOYMENT, "deploy tests/deployment/systemd"),
        ),
        Part(
            "stores",
            tests="integration/stores",
            needs=".tools/stores",
            inputs=_inputs(
                f"{_STORES} storage/tier storage/backup services/tiering services/backup console/api/backup.py console/static/js/pages/backup.js"
            ),
        ),
        Part("upgrade", tests="compatibility/test_upgrade.py"),
        Part(
            "runbooks",
            tests="manual/runbooks",
            commands=("python -m tests.manual.alerts.run RaftKafkaNodeDown",),
            inputs=_inputs("cli adapters/metrics", "ops tests/manual/alerts"),
        ),
        Part(
            "flink",
            tests="conformance/programs",
            needs="jars-flink",
            inputs=_inputs(
                "wire/kafka coordinators/rules/transactions coordinators/transactions",
                below("tests/conformance", "conftest.py copying.py killing.py"),
            ),
        ),
        _feature("console", "console", "console listeners/http client/admin"),
        Part(
            "docs",
            tests="manual/pages/test_site.py",
            commands=("make docs",),
            inputs=_inputs("", "tools/site docs *.md"),
        ),
        Part("rights", tests="integration/rights"),
        Part("lint", commands=("make lint",), needs="linters", is_patient=True),
        Part("simulator-1", tests="simulation/test_[a-l]*.py", is_patient=True),
        Part("simulator-2", tests="simulation", is_patient=True),
        Part("seeds", commands=(f"{_SCENARIOS} --first 2 --seeds 1",), is_patient=True),
        Part("uncompiled", commands=(f"RAFTKAFKA_COMPILED=0 python -m pytest --level core {_AROUND_COMPILED}",)),
        Part(
            "replays",
            tests="simulation/test_replays.py",
            inputs=_inputs("ports", "tests/simulation"),
            is_patient=True,
        ),
        Part(
            "problems",
            tests="simulation/test_problems.py",
            inputs=_inputs("broker/jobs broker/risks.py cli/commands/cluster", "tests/simulation"),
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
            tests="fuzz",
            commands=(
                "python -m tests.fuzz.kafka --frames 20000",
                "python -m tests.fuzz.compiled --inputs 5000",
                "python -m tests.fuzz.zookeeper --frames 20000",
            ),
            inputs=_inputs("model/compiled record wire model listeners", _COMPILED),
        ),
    ],
    "--level long --durations 10 -p tools.checks.early_reports",
)
