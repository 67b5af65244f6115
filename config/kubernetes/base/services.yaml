# Any ready master or worker. Each forwards writes to the leader.
apiVersion: v1
kind: Service
metadata:
  name: bellwether
spec:
  selector: { app.kubernetes.io/name: bellwether, bellwether/votes: "true" }
  ports:
    - { name: http, port: 9099 }
    - { name: mcp, port: 9998 }
---
# The leader. There is no selector, because the leader writes the EndpointSlice itself.
apiVersion: v1
kind: Service
metadata:
  name: bellwether-leader
spec:
  ports:
    - { name: http, port: 9099 }
    - { name: mcp, port: 9998 }
---
# The pods' DNS names. A pod is ready only once it knows a leader, so they must resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: bellwether-master
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: bellwether, app.kubernetes.io/component: master }
  ports:
    - { name: mesh, port: 4101 }
    - { name: http, port: 9099 }
---
apiVersion: v1
kind: Service
metadata:
  name: bellwether-worker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: bellwether, app.kubernetes.io/component: worker }
  ports:
    - { name: mesh, port: 4101 }
    - { name: http, port: 9099 }
---
apiVersion: v1
kind: Service
metadata:
  name: bellwether-leecher
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: bellwether, app.kubernetes.io/component: leecher }
  ports:
    - { name: mesh, port: 4101 }
    - { name: http, port: 9099 }
