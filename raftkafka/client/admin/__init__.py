"""The admin client: topics, configs, groups, quotas, reassignments."""

from raftkafka.client.admin.admin import Admin

__all__ = ["Admin"]
