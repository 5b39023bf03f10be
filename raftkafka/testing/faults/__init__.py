"""Failed, delayed and held requests, which a test injects between the listeners and the handlers of a node."""
