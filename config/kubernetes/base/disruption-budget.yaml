# Masters and workers share one quorum, so they share one budget.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bellwether-voters
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: bellwether, bellwether/votes: "true" }
