"""Checks and appends the rows of Produce requests, and waits for their commits.

Test a new condition on a batch in `tests/unit/record/test_produced.py`, and its response in
`tests/unit/listeners/test_produce_frames.py`. For a condition on the partition's state, add a row to `REFUSALS` in
`tests/support/partitions/leading_node.py`.
"""
