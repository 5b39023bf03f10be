"""What `make release-check` runs: all of CI, the tests of the level `release`, and the previous release's manual.

It must end within 150 minutes on two cores. So of the checks beside the programs of others, such as Kafka's clients,
systemd and object stores, it has the short forms of CI. Their whole forms run every night.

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


def _integration(name: str, folders: str, needs: str = "") -> Part:
    return Part(f"integration-{name}", tests=below("integration", folders), needs=needs)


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
        _integration("clusters", "balancing lifecycle links raft replication"),
        Part("integration", tests="integration"),
        _integration("clients", "client groups share_groups transactions"),
        _integration("tools", "http_api kafka_scripts rk schemas testing zookeeper"),
        _integration("backup", "backup", needs=".tools/stores"),
        Part("chaos", tests="integration/chaos", needs=".tools/stores jars-kafka-4.4"),
        Part("console", tests="integration/console"),
        Part("frozen", tests="compatibility/test_frozen*.py"),
        Part("migration", tests="compatibility/test_migration*.py"),
        Part("other-tests", tests="."),
        Part("upgrade", tests="compatibility/test_upgrade*.py"),
        Part("rights", tests="integration/rights"),
        Part("demo", commands=("make demo",)),
        Part("uncompiled", commands=ci.UNCOMPILED),
        Part("simulator", tests="simulation", is_patient=True),
    ],
    "--level release --durations 10 -p tools.checks.early_reports",
)
PARTS = [
    *OWN_PARTS,
    Part("test", commands=("make test",)),
    *[replace(part, name=ci.PREFIX + part.name) for part in ci.PARTS],
]
