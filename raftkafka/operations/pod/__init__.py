"""What the pods of the Helm chart run, through `rk pod`."""
