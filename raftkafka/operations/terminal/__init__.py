"""How `rk`, Kafka's scripts and the operations run in a terminal or a pipe: streams, output, signals and exit codes."""
