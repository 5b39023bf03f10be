"""Examines a source before or while it is linked. It changes nothing.

It says what cannot be copied, what would hold up the promotion, and what would fail afterwards. `steps` runs the other
modules, each of which has one subject.
"""

from raftkafka.services.links.controller.survey.steps import Survey

__all__ = ["Survey"]
