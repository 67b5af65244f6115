apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: masters-and-workers
spec:
  template:
    spec:
      containers:
        - name: agent
          env:
            # For `kubectl exec POD -- ipfs ...`.
            - { name: IPFS_PATH, value: /data/node/daemons/ipfs/home }
          ports:
            - { name: kubo-swarm, containerPort: 4001 }
            - { name: cluster-service, containerPort: 9096 }
            - { name: cluster-follow, containerPort: 9196 }
          resources:
            requests: { cpu: 250m, memory: 1Gi }
            limits: { memory: 4Gi }
      volumes:
        - { name: config, configMap: { name: bellwether-daemons-config } }
