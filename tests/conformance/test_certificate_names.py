"""The names of generated subjects equal those of the JDK's `X500Principal`."""

from __future__ import annotations

import random

import pytest

from raftkafka.security.x500 import java_name, older_java_name
from tests.conformance.java_judge import needs_java, verdicts
from tests.support.security.subjects import BMP, CN, attribute, random_subject, subject

pytestmark = [pytest.mark.nightly, *needs_java]

SUBJECTS = 20_000


def test_subjects_have_the_names_that_java_gives_them():
    dice = random.Random(2253)
    subjects = [subject(attribute(CN, "a", BMP)), *[random_subject(dice) for _ in range(SUBJECTS)]]
    names = verdicts("X500Judge", [[each.decode("latin-1")] for each in subjects])
    # The first subject shows whether this JDK reads every string type as UTF-8.
    ours = java_name if names[0] == ["CN=a"] else older_java_name
    compared = [(ours(each), name) for each, name in zip(subjects, names, strict=True) if ours(each) is not None]
    assert [(own, name) for own, name in compared if [own] != name] == []
    assert len(compared) > 0.8 * SUBJECTS
