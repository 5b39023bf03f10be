"""What the controller concludes from the brokers' disks. None of it is stored. Pure; may pause."""
