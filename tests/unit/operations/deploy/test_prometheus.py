"""The job and the rules are added to a Prometheus configuration as people have it."""

from __future__ import annotations

import pytest
import yaml

from raftkafka.operations.deploy.remote.prometheus_config import with_cluster, without_cluster
from raftkafka.operations.deploy.remote.prometheus_service import Flags

FOLDER = "/etc/prometheus/raftkafka"
CONFIGURATIONS = {
    "commented": "# Sample\nrule_files:\n  # - first.yml\n\n# Jobs\nscrape_configs:\n  # Itself\n  - job_name: own\n",
    "unindented": "scrape_configs:\n- job_name: own\nrule_files:\n- own.yml\n",
    "deep": "global: {}\nrule_files: []\nscrape_configs:  # all\n    -   job_name: own\n",
    "bare": "global:\n  scrape_interval: 1m\n",
    "windows": "scrape_configs:\r\n  - job_name: own\r\n",
}


@pytest.mark.parametrize("text", CONFIGURATIONS.values(), ids=CONFIGURATIONS)
def test_only_two_entries_are_added_and_only_once(text):
    changed = with_cluster(text, FOLDER)
    before, after = yaml.safe_load(text), yaml.safe_load(changed)
    assert after["rule_files"] == [f"{FOLDER}/rules/*.yml", *(before.get("rule_files") or ())]
    assert after["scrape_configs"][0]["job_name"] == "raftkafka"
    assert after["scrape_configs"][1:] == before.get("scrape_configs", [])
    assert all(line in changed for line in text.splitlines() if line.lstrip().startswith("#"))
    assert with_cluster(changed, FOLDER) == changed


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("\n", "empty"),
        ("scrape_configs: [{job_name: own}]\n", "cannot be extended"),
        ("scrape_configs:\n  - job_name: raftkafka\n", "has not written"),
    ],
)
def test_a_configuration_that_cannot_be_extended_safely_is_refused(text, said):
    with pytest.raises(ValueError, match=said):
        with_cluster(text, FOLDER)


@pytest.mark.parametrize("text", CONFIGURATIONS.values(), ids=CONFIGURATIONS)
def test_only_our_entries_are_taken_out(text):
    def meaning(text):
        return {key: value for key, value in yaml.safe_load(text).items() if value}

    full = with_cluster(text, FOLDER)
    assert meaning(without_cluster(full, FOLDER)) == meaning(text)
    assert all(line in without_cluster(full, FOLDER) for line in text.splitlines() if line.lstrip().startswith("#"))
    assert meaning(with_cluster(full, FOLDER, has_rules=False)) == meaning(with_cluster(text, FOLDER, has_rules=False))
    assert "rules/" not in with_cluster(full, FOLDER, has_rules=False)


def test_a_job_of_the_operator_with_our_name_stays():
    text = "scrape_configs:\n  - job_name: raftkafka\n"
    assert without_cluster(text, FOLDER) == text


def test_an_entry_that_shares_its_line_is_not_deleted():
    with pytest.raises(ValueError, match="by hand"):
        without_cluster(f"global: {{}}\nrule_files: [own.yml, '{FOLDER}/rules/*.yml']\n", FOLDER)


@pytest.mark.parametrize(
    ("line", "is_agent", "place"),
    [
        ("", False, "127.0.0.1:9090"),
        ("--agent --web.listen-address [::1]:1", True, "[::1]:1"),
        ("--enable-feature a,agent --web.listen-address=0.0.0.0:2", True, "127.0.0.1:2"),
        ("--enable-feature=a --enable-feature=agent --web.route-prefix=b/", True, "127.0.0.1:9090/b"),
        ("--storage.agent.path=agent --web.external-url=https://example.com/a/", False, "127.0.0.1:9090/a"),
        ("--web.external-url=https://example.com/a --web.route-prefix=/", False, "127.0.0.1:9090"),
    ],
)
def test_the_command_line_tells_the_mode_and_the_address(line, is_agent, place):
    flags = Flags(["prometheus", *line.split()])
    assert (flags.is_agent, flags.address + flags.prefix) == (is_agent, place)
