"""Every code block of the README and of docs/ runs, in page order."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.manual.pages.offline_packages import download_packages
from tests.manual.pages.terminal import Machine, Terminal
from tests.manual.runbooks.pages import _commands, not_printed
from tests.support.page_blocks import RUN, TEXT, Block, blocks, statements
from tests.support.paths import ROOT
from tests.support.release import CACHE, PREVIOUS_RELEASE, release

ELSEWHERE: Final = {
    "docs/operations/compatibility.md": "tests/manual/runbooks/test_planned_pages.py",
    "docs/operations/deploying.md": "tests/deployment/machines",
    "docs/operations/kubernetes.md": "tests/deployment/chart/manual.py",
    "docs/guides/kafka-settings.md": "tests/manual/pages/test_tutorial.py",
    "docs/guides/testing.md": "tests/integration/testing/test_testing_plugin.py",
    "docs/guides/tutorial.md": "tests/manual/pages/test_tutorial.py",
}
"""Pages whose blocks another test runs."""
OTHER_LANGUAGES: Final = {"kafka-clients.md": {"go", "java", "javascript", "yaml"}}
"""tests/conformance/test_first_programs.py runs these programs, and test_guides.py checks the YAML."""

PAGES: Final = sorted([ROOT / "README.md", *ROOT.glob("docs/**/*.md")])
RUNNING: Final = [
    page
    for page in PAGES
    if str(page.relative_to(ROOT)) not in ELSEWHERE and any(block.language in RUN for block in blocks(page))
]
SERVER: Final = re.compile(r"^rk up\b[^&]*$")


def test_the_pages_are_found():
    assert {ROOT / each for each in ELSEWHERE} <= set(PAGES)
    assert {"guides", "operations", "reference", "internals"} <= {page.parent.name for page in RUNNING}


def test_every_block_says_what_it_is():
    # The README quotes the deployment guide, whose commands run on other machines.
    deployed = {block.text for block in blocks(ROOT / "docs" / "operations" / "deploying.md")}
    for page in PAGES:
        for block in blocks(page):
            assert block.language in RUN | TEXT | OTHER_LANGUAGES.get(page.name, set()), (
                f"{page.name}: {block.language}"
            )
            if (
                block.language not in RUN
                and str(page.relative_to(ROOT)) not in ELSEWHERE
                and block.text not in deployed
            ):
                assert not re.match(r"(\$ |sudo |pip |make |rk |curl )", block.text), (
                    f"{page.name}: {block.text[:80]!r} is to be run"
                )


def test_both_readmes_have_the_same_blocks():
    assert list(blocks(ROOT / "README.md")) == list(blocks(ROOT / "README.ko.md"))


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """The packages that pip and uv can find offline."""
    directory = tmp_path_factory.mktemp("packages")
    download_packages(directory, f"{ROOT}[registry]", "confluent-kafka", "wheel", "uv")
    (directory / "uv.toml").write_text(f'no-index = true\nfind-links = ["{directory}"]\n')
    return directory


def is_for_contributors(page: Path) -> bool:
    return page.parent.name == "internals"


def case_of(page: Path):
    """The commands for contributors start searches."""
    level = pytest.mark.nightly if is_for_contributors(page) else pytest.mark.release
    return pytest.param(page, id=str(page.relative_to(ROOT)), marks=level)


@pytest.mark.timeout(1_800)
@pytest.mark.skipif(os.geteuid() != 0, reason="only root makes networks")
@pytest.mark.parametrize("page", list(map(case_of, RUNNING)))
def test_its_blocks_run(page, tmp_path, packages):
    here = tmp_path / "raftkafka"
    if is_for_contributors(page):  # some of their commands run an earlier release
        subprocess.run(["git", "clone", "--quiet", "--shared", ROOT, here], check=True)
    tracked = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, check=True).stdout.decode()
    for name in filter(None, tracked.split("\0")):
        if (ROOT / name).exists():
            (here / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, here / name)
    environment = {
        **os.environ,
        "COLUMNS": "160",  # `rk` truncates its tables to the terminal's width
        "PIP_NO_INDEX": "1",
        "PIP_FIND_LINKS": str(packages),
        "UV_CONFIG_FILE": str(packages / "uv.toml"),
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    }
    if is_for_contributors(page):  # the machine has no network to install the release
        release(PREVIOUS_RELEASE)
        environment["XDG_CACHE_HOME"] = str(CACHE.parents[1])
    if page.name != "README.md":
        # The page assumes that raftkafka is installed and, where relevant, that `make test` has been run.
        (here / ".venv").symlink_to(Path(sys.prefix))
        for module in ROOT.glob("raftkafka/**/*.so"):
            shutil.copy2(module, here / module.relative_to(ROOT))
        # An installation would point the developer's environment at this copy.
        environment["RAFTKAFKA_INSTALL"] = "no"
        environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{environment['PATH']}"
    with Machine(here, environment) as machine:
        terminal = machine.terminal()
        for number, block in enumerate(blocks(page)):
            if block.language in RUN:
                terminal = run(machine, terminal, block, here / f"block-{number}.py")


def run(machine: Machine, terminal: Terminal, block: Block, file: Path) -> Terminal:
    """Run a block and return the terminal for the next one."""
    if block.language == "console":
        for command in _commands(block.text):
            code, said = terminal.run(command.text)
            assert code == command.exit_code, f"{command.text} ends with {code}:\n{said}"
            missing = not_printed(command.prints, said)
            assert missing is None, f"{command.text} does not print {missing!r}:\n{said}"
        return terminal
    script = block.text
    if block.language == "python":
        file.write_text(block.text, encoding="utf-8")
        tests = "def test_" in block.text
        script = f"{sys.executable} -m pytest -q -p no:cacheprovider -c /dev/null {file}" if tests else f"python {file}"
    for command in statements(script):
        if SERVER.match(command):
            terminal.start(command, "try: rk topic create")
            return machine.terminal()
        code, said = terminal.run(command)
        assert code == 0, f"{command} ends with {code}:\n{said}"
    return terminal
