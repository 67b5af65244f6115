# These objects start empty, and the pods fill them. Applying them again keeps their data.

# Records that the cluster exists, so that no master with an empty volume creates a second one.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bellwether-cluster
---
# A new pod asks for its join token in the Secret of its role, and a master puts the token there.
apiVersion: v1
kind: Secret
metadata:
  name: bellwether-join-master
---
apiVersion: v1
kind: Secret
metadata:
  name: bellwether-join-worker
---
apiVersion: v1
kind: Secret
metadata:
  name: bellwether-join-leecher
