"""Object stores: a directory, and the services that obstore reaches."""
