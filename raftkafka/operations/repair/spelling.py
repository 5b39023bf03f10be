"""Corrects typos in one file: misspelt keys, and stray characters pasted with a value.

Pure. Only unambiguous mistakes are corrected; the rest remain errors.
"""

from __future__ import annotations

from typing import Final

from raftkafka.operations.repair.draft import Draft
from raftkafka.settings.files.recognition import is_known, similar
from raftkafka.settings.keys import BY_NAME

_LIKENESS: Final = 0.9
_QUOTES: Final = "\"'\u201c\u201d\u201e\u2018\u2019"


def correct_spelling(draft: Draft) -> None:
    """Rename misspelt keys, and take Markdown and quotation marks out of values."""
    for name in list(draft.found):
        meant = None if is_known(name) else similar(name, cutoff=_LIKENESS)
        if meant is not None and meant not in draft.found:
            draft.rename(name, meant, f"there is no key '{name}'")
    for name, found in draft.found.items():
        key = BY_NAME.get(name)
        if key is None:
            continue
        plain = found.value.replace("*", "").replace("`", "")
        bare = found.value.strip(_QUOTES)
        if found.value[:1] in tuple(_QUOTES) and found.value[-1:] in tuple(_QUOTES) and _is_taken(name, bare):
            draft.put(name, bare, "quotation marks would be part of the value")
        elif plain != found.value and not _is_taken(name, found.value) and _is_taken(name, plain):
            draft.put(name, plain, "Markdown emphasis was copied along with the value")


def _is_taken(name: str, value: str) -> bool:
    try:
        BY_NAME[name].parse(value)
    except ValueError:
        return False
    return True
