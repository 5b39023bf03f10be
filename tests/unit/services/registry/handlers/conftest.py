from __future__ import annotations

import pytest

from tests.unit.services.registry.handlers.letters import LetterRegistry


@pytest.fixture
def registry():
    return LetterRegistry()
