# The swarms of kubo and ipfs-cluster, between masters and workers. Their APIs stay on loopback.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: bellwether-daemons
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: bellwether, bellwether/votes: "true" }
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: bellwether, bellwether/votes: "true" }
      ports: [{ port: 4001 }, { port: 9096 }, { port: 9196 }]
  egress:
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: bellwether, bellwether/votes: "true" }
      ports: [{ port: 4001 }, { port: 9096 }, { port: 9196 }]
