# The same cluster with its copies in kubo: ipfs-cluster-service runs on the masters, and
# ipfs-cluster-follow on the workers. The agents start and supervise them in their own containers.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: bellwether
resources:
  - ../../base
  - network-policy.yaml
images:
  # Name the image that you built with `--target daemons` and pushed.
  - { name: bellwether, newName: bellwether, newTag: daemons }
configMapGenerator:
  - { name: bellwether-daemons-config, files: [agent.yaml] }
patches:
  - path: pod.yaml
    target: { kind: StatefulSet, name: bellwether-(master|worker) }
  # Workers do not lead here, so they need no access to the leader Service.
  - target: { kind: RoleBinding, name: bellwether-leader }
    patch: '[{ "op": "remove", "path": "/subjects/1" }]'
