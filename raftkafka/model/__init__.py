"""Ids, error codes, request and response values, and the loader of compiled code. Pure; imports nothing of ours."""
