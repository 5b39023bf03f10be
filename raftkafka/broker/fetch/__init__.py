"""Layer 3: serves fetches of consumers and followers."""
