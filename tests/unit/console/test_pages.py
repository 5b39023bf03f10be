"""The console's files load nothing external, build no markup from data, and have every text they need."""

from __future__ import annotations

import re
from collections import Counter
from importlib.resources import files
from pathlib import Path
from typing import Final

import pytest

from raftkafka.console.runbooks import runbooks
from raftkafka.model.risks import Action, Risk, RiskKind

STATIC: Final = Path(str(files("raftkafka.console"))) / "static"
SCRIPTS: Final = sorted(STATIC.rglob("*.js"))
CODE: Final = [path for path in SCRIPTS if path.parent.name != "i18n"]
LANGUAGES: Final = ("en", "ko")
SIZE_MAX: Final = 300
"""The maximum number of lines in a module: as elsewhere, a file has one responsibility."""


def relative(path: Path) -> str:
    return str(path.relative_to(STATIC))


def texts_of(language: str) -> str:
    """The lines of one language, from the files of all areas."""
    areas = "".join(path.read_text(encoding="utf-8") for path in SCRIPTS if path.parent.name == "i18n")
    return "".join(re.findall(rf"^export const {language} = {{\n(.*?)^}};", areas, re.MULTILINE | re.DOTALL))


def keys_of(language: str) -> set[str]:
    keys = re.findall(r'^  "([^"]+)":', texts_of(language), re.MULTILINE)
    assert [key for key, count in Counter(keys).items() if count > 1] == [], "one area would replace another's text"
    return set(keys)


def test_no_module_makes_markup_of_strings() -> None:
    for path in SCRIPTS:
        text = path.read_text(encoding="utf-8")
        found = re.search(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\(|new Function", text)
        assert found is None, f"{relative(path)}: {found}"
        assert 'setAttribute("style"' not in text, f"{relative(path)}: the policy blocks it, go through element.style"


def test_nothing_is_loaded_from_elsewhere() -> None:
    for path in sorted(STATIC.rglob("*.*")):
        text = path.read_text(encoding="utf-8").replace("http://www.w3.org/2000/svg", "")
        found = re.search(
            r"(https?:)?//[\w-]+\.\w+|@import|\bdata:\w" + (r"|url\(" if path.suffix == ".css" else ""), text
        )
        assert found is None, f"{relative(path)}: {found}"


def test_modules_are_small_and_say_their_duty() -> None:
    for path in CODE:
        lines = path.read_text(encoding="utf-8").splitlines()
        assert len(lines) <= SIZE_MAX, relative(path)
        assert lines[0].startswith("// "), relative(path)


def test_what_modules_import_is_there() -> None:
    for path in CODE:
        for target in re.findall(r"""(?:from|import\()\s*"(\.[^"]+)\"""", path.read_text(encoding="utf-8")):
            assert (path.parent / target).is_file(), f"{relative(path)} imports {target}"


def test_the_page_has_no_script_or_style_of_its_own() -> None:
    page = (STATIC / "index.html").read_text(encoding="utf-8")
    assert not re.search(r"<script(?![^>]*\bsrc=)|<style|\bstyle=|\bon\w+=", page)
    for target in re.findall(r'(?:href|src)="([^"]+)"', page):
        assert target.startswith("api/") or (STATIC / target).is_file(), target


def test_the_first_page_is_preloaded_whole() -> None:
    """A module that is discovered only after another has loaded delays the first paint by one round trip."""
    page = (STATIC / "index.html").read_text(encoding="utf-8")
    listed = set(re.findall(r'(?:href|src)="(js/[^"]+)"', page))
    wanted, open_ = set(), ["js/app.js", "js/pages/overview.js"]
    while open_:
        name = open_.pop()
        wanted.add(name)
        path = STATIC / name
        for target in re.findall(r'^import .*?"(\.[^"]+)"', path.read_text(encoding="utf-8"), re.MULTILINE):
            found = relative((path.parent / target).resolve())
            if found not in wanted:
                open_.append(found)
    assert listed == wanted


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_text_that_is_asked_for_is_there(language: str) -> None:
    keys = keys_of(language)
    for path in CODE:
        for key in re.findall(r'\bt\("([^"]+)"', path.read_text(encoding="utf-8")):
            assert key in keys, f"{relative(path)} asks for {key}"
        for pattern in re.findall(r"\bt\(`([^`]+)`", path.read_text(encoding="utf-8")):
            form = re.compile(
                "".join(
                    ".+" if part.startswith("${") else re.escape(part) for part in re.split(r"(\$\{[^}]*\})", pattern)
                )
            )
            assert any(form.fullmatch(key) for key in keys), f"{relative(path)} asks for {pattern}"


def test_languages_have_the_same_texts_and_all_are_used() -> None:
    assert keys_of("en") == keys_of("ko")
    code = "\n".join(path.read_text(encoding="utf-8") for path in CODE)
    families = [pattern.split("${")[0] for pattern in re.findall(r"\bt\(`([^`]+)`", code)]
    unused = [key for key in keys_of("en") if f'"{key}"' not in code and not key.startswith(tuple(families))]
    assert unused == []


def test_every_risk_and_remedy_has_a_text() -> None:
    assert {f"risk.{each}" for each in RiskKind} | {f"remedy.{each}" for each in Action} <= keys_of("en")


@pytest.mark.parametrize("language", LANGUAGES)
def test_remedies_link_to_runbooks_that_the_node_serves(language: str) -> None:
    text = texts_of(language)
    links = {key: re.findall(r"\[([a-z\d-]+)\]", words) for key, words in re.findall(r'"([^"]+)": (.*)', text)}
    served = {name.removesuffix(".md") for name in runbooks()}
    assert {name for names in links.values() for name in names} <= served
    for action in set(Action) - {Action.GRANT}:
        named = served & set(re.findall(r"[\w-]+", Risk(kind=RiskKind.WORK_FAILING, action=action).remedy))
        assert links[f"remedy.{action}"], action
        assert named <= set(links[f"remedy.{action}"]), action


def test_korean_has_the_words_of_kafka_users() -> None:
    text = texts_of("ko")
    words = dict(re.findall(r'^  "([^"]+)": "([^"]*)",$', text, re.MULTILINE))
    terms = ("rack", "lag", "partition", "offset", "nav.groups", "broker", "replicas", "leader")
    assert [words[each] for each in terms] == [
        "랙",
        "지연",
        "파티션",
        "오프셋",
        "컨슈머 그룹",
        "브로커",
        "복제본",
        "리더",
    ]
    # A name may or may not end in a consonant, so texts are phrased to avoid particles that depend on it.
    assert re.findall(r"[을를이가은는와과]\([을를이가은는와과]\)|레플리카", text) == []
