"""A client of Kafka's protocol that only reads. Links and `rk capture` use it on other clusters."""
