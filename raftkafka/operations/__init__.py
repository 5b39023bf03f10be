"""Sets up and operates clusters: on this machine, from bundles, in containers and pods, and from a cluster file.

Kafka's scripts (`kafka_scripts`), captures (`capture`) and the tools for stopped nodes (`offline`) are here too, with
what all these programs share: `text_formats`, `client_properties` and `terminal`.

The commands of `rk` that start these operations are in `cli.commands`.
"""
