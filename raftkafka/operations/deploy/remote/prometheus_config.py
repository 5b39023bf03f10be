"""Adds the cluster's job and rules to the text of a Prometheus configuration, and takes them out.

Invariant: everything else keeps its meaning, its comments and its layout. Each edit is parsed again to prove that.
"""

from __future__ import annotations

import re
from typing import Any, Final

import yaml

from raftkafka.operations.deploy.contents import JOB
from raftkafka.operations.deploy.logins import PROMETHEUS

SCRAPE_TIMES: Final = {"scrape_interval": "15s", "scrape_timeout": "10s"}
_JOBS: Final = "scrape_configs"
_RULES: Final = "rule_files"


def with_cluster(text: str, folder: str, *, has_rules: bool = True) -> str:
    """A configuration with the job, and with or without the rules. `folder` has their files. Raises ValueError."""
    job, before = _job(folder), _parsed(text)
    if not before:
        raise ValueError("is empty, or cannot be read")
    ours = _jobs_of_our_name(before)
    if ours and not _is_written_by_us(ours[0], folder):
        raise ValueError(f"has a job {JOB} that rk deploy has not written: remove it and its rule files")
    if not has_rules:
        text = _without_entry(text, _RULES, _pattern(folder))
    elif _pattern(folder) not in (before.get(_RULES) or ()):
        text = _with_entry(text, _RULES, _pattern(folder))
    return text if ours else _with_entry(text, _JOBS, job)


def without_cluster(text: str, folder: str) -> str:
    """A configuration without what `with_cluster` has added. Raises ValueError."""
    if not (before := _parsed(text)):
        raise ValueError("is empty, or cannot be read")
    for job in _jobs_of_our_name(before):
        if _is_written_by_us(job, folder):
            text = _without_entry(text, _JOBS, job)
    return _without_entry(text, _RULES, _pattern(folder))


def _job(folder: str) -> dict[str, Any]:
    return {
        "job_name": JOB,
        "scheme": "https",
        **SCRAPE_TIMES,
        "tls_config": {"ca_file": f"{folder}/ca.pem"},
        "basic_auth": {"username": PROMETHEUS, "password_file": f"{folder}/password"},
        "file_sd_configs": [{"files": [f"{folder}/targets.yml"]}],
    }


def _pattern(folder: str) -> str:
    return f"{folder}/rules/*.yml"


def _jobs_of_our_name(configuration: dict[str, Any]) -> list[dict[str, Any]]:
    return [each for each in configuration.get(_JOBS) or () if isinstance(each, dict) and each.get("job_name") == JOB]


def _is_written_by_us(job: dict[str, Any], folder: str) -> bool:
    """The operator may have tuned its other fields."""
    return bool(job.get("file_sd_configs") == _job(folder)["file_sd_configs"])


def _with_entry(text: str, key: str, entry: object) -> str:
    """Insert the first entry of a list at the top level."""
    before, lines = _parsed(text), yaml.safe_dump([entry], sort_keys=False).splitlines()
    heading = re.search(rf"^{key}:[ \t]*(\[\s*\])?[ \t]*(#.*)?\r?\n", text, re.MULTILINE)
    head, rest = (text[: heading.start()], text[heading.end() :]) if heading else (text, "")
    first = re.match(r"(?:[ \t]*(?:#.*)?\r?\n)*( *)- ", rest)
    indent = first[1] if first else "  "
    changed = "".join([head, f"{key}:\n", *(f"{indent}{line}\n" for line in lines), rest])
    if (heading is None and key in before) or _parsed(changed) != {**before, key: [entry, *(before.get(key) or ())]}:
        raise ValueError(f"{key} is not a list with one entry on each line, so it cannot be extended")
    return changed


def _without_entry(text: str, key: str, entry: object) -> str:
    """Delete the lines of an entry of a list at the top level, if it is there."""
    before = _parsed(text)
    entries = before.get(key)
    if not isinstance(entries, list) or entry not in entries:
        return text
    index, lines = entries.index(entry), text.splitlines(keepends=True)
    top = yaml.compose(text, yaml.SafeLoader)
    assert top is not None
    for name, value in top.value:
        if name.value == key:
            del lines[value.value[index].start_mark.line : _last_line(value.value[index]) + 1]
    changed, others = "".join(lines), entries[:index] + entries[index + 1 :]
    if {key: None, **_parsed(changed)} != {**before, key: others or None}:
        raise ValueError(f"{key} is not a list with one entry on each line: remove the entry of raftkafka by hand")
    return changed


def _last_line(node: yaml.Node) -> int:
    """The parser ends a block only at the next token, which is after the comments of the next entry."""
    if not isinstance(node, yaml.CollectionNode) or node.flow_style:
        return int(node.end_mark.line)
    return _last_line(node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1])


def _parsed(text: str) -> dict[str, Any]:
    try:
        found = yaml.safe_load(text)
    except yaml.YAMLError:
        return {}
    return found if isinstance(found, dict) else {}
