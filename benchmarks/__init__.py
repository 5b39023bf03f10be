"""Measures raftkafka against the raw limits of this machine; see README.md in this directory."""
