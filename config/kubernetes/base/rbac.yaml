# One service account for each role. None can change a pod or read any other Secret.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bellwether-master
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether-master
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [bellwether-join-master, bellwether-join-worker, bellwether-join-leecher]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [bellwether-cluster]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bellwether-master
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: bellwether-master }
subjects:
  - { kind: ServiceAccount, name: bellwether-master }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bellwether-worker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether-worker
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [bellwether-join-worker]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bellwether-worker
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: bellwether-worker }
subjects:
  - { kind: ServiceAccount, name: bellwether-worker }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: bellwether-leecher
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether-leecher
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [bellwether-join-leecher]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bellwether-leecher
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: bellwether-leecher }
subjects:
  - { kind: ServiceAccount, name: bellwether-leecher }
---
# Whoever may lead writes its address into the leader Service's EndpointSlice.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: bellwether-leader
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [bellwether-leader]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: bellwether-leader
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: bellwether-leader }
subjects:
  - { kind: ServiceAccount, name: bellwether-master }
  - { kind: ServiceAccount, name: bellwether-worker }
