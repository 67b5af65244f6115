# The configuration of masters and workers. Leechers keep that of the base, and run no daemon.

# Masters run ipfs-cluster-service. Workers that may not lead run ipfs-cluster-follow.
workersMayLead: false
content:
  engine: ipfs-cluster
  port: 4102
daemons:
  # The kubos connect only to each other, so content stays private.
  ipfs: { mode: managed, privateNetwork: true }
  ipfs_cluster_service: { mode: by-role }
  ipfs_cluster_follow: { mode: by-role }
