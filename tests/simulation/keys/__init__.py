"""The scenario `keys`: serial and unique jobs in a topic with a rate, and the checks of S11 to S13."""
