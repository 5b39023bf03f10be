"""`rk cluster balance`, `drain` and `remove`."""
