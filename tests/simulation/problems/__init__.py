"""Makes each kind of background task fail and hang, and looks for it in the cluster's status."""
