"""Copies a source's topics, configs, group offsets, ACLs and quotas."""
