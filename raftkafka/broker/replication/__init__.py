"""Followers that fetch from their leaders, and leaders that keep their in-sync replicas."""
