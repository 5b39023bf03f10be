"""A backend for Django's tasks. `rk worker raftkafka.django.worker` runs its jobs."""

from raftkafka.django.backend import Backend

__all__ = ["Backend"]
