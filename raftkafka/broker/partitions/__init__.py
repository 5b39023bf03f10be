"""The replicas on this broker, their roles, and the requests that wait for them."""
