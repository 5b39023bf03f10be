"""Defines the Grafana dashboards. Each panel has a title, a unit, queries and advice on bad values."""
