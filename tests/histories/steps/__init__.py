"""The kinds of steps, one module for each family of requests. Importing the package registers them."""

from tests.histories.steps import fetch, groups, lookups, offsets, produce, topics, transactions

__all__ = ["fetch", "groups", "lookups", "offsets", "produce", "topics", "transactions"]
