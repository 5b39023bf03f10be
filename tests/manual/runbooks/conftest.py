"""The runbooks run on secured clusters. `make nightly` also runs them on clusters without security."""

from __future__ import annotations

import pytest

from tests.manual.runbooks.secured import PRODUCTION
from tests.support.nodes.fixtures import ClusterFactory, new_cluster, pytest_runtest_makereport
from tests.support.nodes.security import SUPER

__all__ = ["new_cluster", "pytest_runtest_makereport"]


@pytest.fixture(
    params=[pytest.param(PRODUCTION, id="secured"), pytest.param(None, id="plain", marks=pytest.mark.nightly)]
)
def new_site(new_cluster: ClusterFactory, request: pytest.FixtureRequest) -> ClusterFactory:
    """Like `new_cluster`, with and without security. A secured site has only its own super user."""
    own = {"super.users": f"User:{SUPER}"} if request.param else {}
    return lambda nodes, properties: new_cluster(nodes, {**properties, **own}, security=request.param)
