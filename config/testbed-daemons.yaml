# The agents of the Compose profile daemons. Their copies are in a private network of kubos.
timing:
  holdMs: 3000
  voterGraceMs: 3000
  repairGraceMs: 5000
openProbes: true

# Masters run ipfs-cluster-service. Workers that may not lead run ipfs-cluster-follow.
workersMayLead: false
content:
  engine: ipfs-cluster
