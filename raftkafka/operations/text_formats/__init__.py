"""The files, arguments and dumps that both `rk` and Kafka's scripts read or write, mostly in Kafka's formats."""
