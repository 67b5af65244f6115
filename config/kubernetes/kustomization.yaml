# A Bellwether cluster: kubectl apply -k config/kubernetes. See docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - base
images:
  # Name the image that you built and pushed.
  - { name: bellwether, newName: bellwether, newTag: latest }
