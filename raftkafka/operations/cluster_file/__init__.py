"""The cluster file of `rk export` and `rk apply` (docs/operations/cluster-file.md).

`reading` and `writing` convert between YAML and `contents`, and `state` gets the same contents from a cluster. The
modules of `plan` compare the two within the file's `scope`, `execution` sends the changes, and `report` prints them.
"""
