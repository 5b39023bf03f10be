"""What `make release-check` runs: all of CI, the tests of the level `release`, and every version, with fixed seeds.

The parts that nothing in CI resembles come first, because they fail most often.
An interrupted run repeats its unfinished parts, so split a part that takes much more than 20 minutes.
"""

from dataclasses import replace

from tools.checks import ci
from tools.checks.part import Part, below, with_pytest

LIMIT_S = 8 * 3600
"""A patient part may wait for most of the run."""
ENVIRONMENT = ci.ENVIRONMENT

_PREVIOUS = "python -m tests.compatibility.previous"
_KAFKAS = "jars-kafka-4.4 jars-kafka-2.8 jars-kafka-2.4"


def _integration(name: str, folders: str, needs: str = "") -> Part:
    return Part(f"integration-{name}", tests=below("integration", folders), needs=needs)


def _conformance(name: str, files: str, needs: str) -> Part:
    return Part(name, tests=below("conformance", files), needs=needs)


def _client_tests(name: str, files: str, jars: str = "") -> Part:
    """All clients are built before any of them runs, because a build replaces their files."""
    return _conformance(name, files, f"jars-kafka-4.4 {jars} conformance-clients")


OWN_PARTS = with_pytest(
    [
        Part("previous-runbooks", commands=(f"{_PREVIOUS} runbooks",), needs="jars-kafka-4.4 jars-mirror-4.4"),
        Part("previous-pages", commands=(f"{_PREVIOUS} pages",)),
        Part("previous-examples", commands=(f"{_PREVIOUS} examples",)),
        Part("machines-upgrade", commands=("python -m tests.deployment.machines --only upgrade",)),
        Part("wheels", commands=("make wheels",), needs=".venv/.installed-wheels"),
        Part("floors", commands=("make test-floors",), needs=".venv/.installed-lock"),
        Part("applications", commands=("make test-applications",)),
        Part("runbooks", tests="manual/runbooks", needs="jars-kafka-4.4 jars-mirror-4.4"),
        Part("pages", tests="manual/pages", needs="jars-kafka-4.4"),
        Part("examples", tests="manual/examples deployment/platforms"),
        Part("alerts", commands=("python -m tests.manual.alerts.run",)),
        Part("systemd", commands=("python -m tests.deployment.systemd",)),
        Part("machines", commands=("python -m tests.deployment.machines --only life",)),
        Part(
            "containers",
            tests="deployment/containers",
            commands=("python -m tests.deployment.containers.start_time",),
            needs=".tools/compose",
        ),
        Part("chart", tests="deployment/chart", needs=".tools/kubernetes"),
        _integration("clusters", "balancing lifecycle links raft replication"),
        Part("integration", tests="integration"),
        _integration("clients", "client groups share_groups transactions"),
        _integration("tools", "http_api kafka_scripts rk schemas testing zookeeper"),
        _integration("backup", "backup", needs=".tools/stores"),
        Part("chaos", tests="integration/chaos", needs=".tools/stores jars-kafka-4.4"),
        Part("stores", tests="integration/stores", needs=".tools/stores"),
        Part("ceph", tests="integration/stores/test_ceph.py"),
        Part("console", tests="integration/console"),
        _conformance("conformance", ".", f"{_KAFKAS} jars-mirror-4.4 conformance-clients"),
        _client_tests("releases", "test_client_releases.py"),
        _client_tests("clients", "test_kafka_clients.py test_kcat.py test_registry_clients.py"),
        _client_tests("groups", "test_consumer_protocol.py"),
        _client_tests("shares", "test_share_groups.py"),
        _client_tests("logins", "test_security.py test_logins.py test_plain_frames.py"),
        _client_tests("exactly-once", "test_transactions.py", "jars-streams-3.9"),
        _conformance("links", "links", _KAFKAS),
        _conformance("programs", "programs", "conformance-programs"),
        _conformance("tools", "test_scripts*.py test_quickstart.py zookeeper", _KAFKAS),
        Part("kazoo", commands=("make conformance-kazoo",), needs=".venv/.installed-kazoo"),
        Part("frozen", tests="compatibility/test_frozen*.py"),
        Part("migration", tests="compatibility/test_migration*.py"),
        Part("other-tests", tests="."),
        Part("upgrade", tests="compatibility/test_upgrade*.py"),
        Part("rights", tests="integration/rights"),
        Part("demo", commands=("make demo",)),
        Part("simulator", tests="simulation", is_patient=True),
    ],
    "--level release --durations 10 -p tools.checks.early_reports",
)
PARTS = [
    *OWN_PARTS,
    Part("test", commands=("make test",)),
    *[replace(part, name=ci.PREFIX + part.name) for part in ci.PARTS],
]
