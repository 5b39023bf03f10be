"""Who a client is, and the record of what it was refused."""
