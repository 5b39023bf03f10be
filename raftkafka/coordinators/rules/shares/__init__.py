"""The state of the records of one partition in one share group (KIP-932). Pure."""
