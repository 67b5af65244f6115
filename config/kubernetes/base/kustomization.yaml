apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: bellwether
labels:
  - pairs: { app.kubernetes.io/name: bellwether }
resources:
  - namespace.yaml
  - setup-state.yaml
  - rbac.yaml
  - services.yaml
  - statefulsets.yaml
  - disruption-budget.yaml
  - network-policy.yaml
configMapGenerator:
  - { name: bellwether-config, files: [agent.yaml] }
patches:
  - { path: pod.yaml, target: { kind: StatefulSet } }
