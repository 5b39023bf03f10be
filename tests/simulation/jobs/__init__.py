"""The scenario `jobs`: the shipped worker of a share group, with the jobs and deploys of a real queue."""
