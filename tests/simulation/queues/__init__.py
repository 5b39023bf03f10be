"""The scenario `queues`: a topic that keeps the unfinished records of two share groups, and the check of S10."""
