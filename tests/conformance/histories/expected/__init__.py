"""The matchers of the differences in `known/`, and the models from which they compute raftkafka's answers."""
