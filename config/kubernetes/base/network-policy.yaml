apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: bellwether
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: bellwether }
  policyTypes: [Ingress, Egress]
  ingress:
    # Mesh and content. Agents cannot reach each other's HTTP API.
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: bellwether }
      ports: [{ port: 4101 }, { port: 4102 }]
    # HTTP and MCP, for pods of this namespace and for whole namespaces that have the label.
    - from:
        - podSelector:
            matchLabels: { bellwether/client: "true" }
        - namespaceSelector:
            matchLabels: { bellwether/client: "true" }
      ports: [{ port: 9099 }, { port: 9998 }]
  egress:
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: bellwether }
      ports: [{ port: 4101 }, { port: 4102 }]
    # The cluster's DNS, and the usual address of NodeLocal DNSCache.
    - to:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: kube-system }
        - ipBlock: { cidr: 169.254.20.10/32 }
      ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    # The API server, whose address differs between clusters. Port 443 also serves the download of
    # the embedding model, and alert webhooks.
    - ports: [{ port: 443 }, { port: 6443 }, { port: 8443 }]
