"""Links: this cluster follows another one, its source (docs/design/links.md).

A *mirror* is a topic here that a link fills, and a *copy* is the work on one of its partitions.

- `leader/` runs on every node, and copies the records of the partitions that the node leads. Begin with `copiers`.
- `controller/` runs on the controller. Begin with `service` and `link_controller`. Its folders are `metadata/` (follows
  topics, configs, groups, ACLs and quotas), `status/` (lag and problems), `survey/` (`rk link check`) and `promotion/`.
- `routes` handles the requests for links. The other modules beside this file serve both halves, which do not import
  each other.
"""
