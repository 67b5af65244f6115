# What differs between the roles. pod.yaml holds the rest of each StatefulSet.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bellwether-master
spec:
  replicas: 3
  serviceName: bellwether-master
  selector:
    matchLabels: { app.kubernetes.io/name: bellwether, app.kubernetes.io/component: master }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: bellwether
        app.kubernetes.io/component: master
        bellwether/votes: "true"
    spec:
      serviceAccountName: bellwether-master
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bellwether-worker
spec:
  replicas: 2
  serviceName: bellwether-worker
  selector:
    matchLabels: { app.kubernetes.io/name: bellwether, app.kubernetes.io/component: worker }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: bellwether
        app.kubernetes.io/component: worker
        bellwether/votes: "true"
    spec:
      serviceAccountName: bellwether-worker
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bellwether-leecher
spec:
  replicas: 1
  serviceName: bellwether-leecher
  selector:
    matchLabels: { app.kubernetes.io/name: bellwether, app.kubernetes.io/component: leecher }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: bellwether
        app.kubernetes.io/component: leecher
        bellwether/votes: "false"
    spec:
      serviceAccountName: bellwether-leecher
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 5Gi }
