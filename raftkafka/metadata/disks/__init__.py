"""What the controller concludes from the brokers' disks. None of it is stored. Layer 1, pure; may pause."""
