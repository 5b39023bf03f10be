"""The present code reads what earlier versions have written, and still writes what they can read."""

from __future__ import annotations

import pytest

from tests.compatibility import golden
from tests.compatibility.formats.kinds import Format
from tests.compatibility.lists import ACCEPT

pytestmark = pytest.mark.core


@pytest.mark.parametrize("format_", golden.FORMATS, ids=lambda format_: format_.name)
def test_bytes_of_earlier_versions_are_read_and_written(format_: Format) -> None:
    if found := [complaint for each in golden.read(format_) if (complaint := golden.complaint(format_, each))]:
        pytest.fail("\n\n".join([f"{len(found)} golden entries fail.", *found[:3]]), pytrace=False)


@pytest.mark.parametrize("format_", golden.FORMATS, ids=lambda format_: format_.name)
def test_every_written_form_has_golden_bytes(format_: Format) -> None:
    if lacking := golden.lacking(format_):
        pytest.fail(
            f"Nothing is broken, but golden/{format_.name}.txt has no entry for {', '.join(lacking)}.\n"
            f"Fix: run `{ACCEPT}` and commit the file. Later versions then have to read these bytes.",
            pytrace=False,
        )
