# A patch with everything that the three StatefulSets share.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: every-role
spec:
  # A pod is ready only once a majority runs, so pods must not wait for each other.
  podManagementPolicy: Parallel
  template:
    spec:
      # The preStop hook takes up to 75 s, and the agent up to 15 s.
      terminationGracePeriodSeconds: 100
      # Service links would be BELLWETHER_* variables, like the agent's settings.
      enableServiceLinks: false
      # The pause container then collects the orphaned processes of daemons.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise each mount would open every key file to the group, and walk all blocks.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # Each role is spread over the zones, and all voters together over the machines.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: bellwether }
          matchLabelKeys: [app.kubernetes.io/component]
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: bellwether }
          matchLabelKeys: [bellwether/votes]
      initContainers:
        - name: prepare
          image: bellwether
          imagePullPolicy: IfNotPresent
          args: [kubernetes, prepare, --role=$(POD_ROLE), --config=/etc/bellwether/agent.yaml]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - name: POD_ROLE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['app.kubernetes.io/component']" } }
            - name: BELLWETHER_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            # A subfolder, because the volume's root belongs to root and is open to the group.
            - { name: BELLWETHER_DATA, value: /data/node }
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/bellwether, readOnly: true }
      containers:
        - name: agent
          image: bellwether
          imagePullPolicy: IfNotPresent
          args: [agent, --kubernetes, --config=/etc/bellwether/agent.yaml]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - name: POD_ROLE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['app.kubernetes.io/component']" } }
            - { name: BELLWETHER_DATA, value: /data/node }
            # The kubelet and Prometheus send no token.
            - { name: BELLWETHER_OPEN_PROBES, value: "true" }
            # Pods find each other by these names after their addresses have changed.
            - name: BELLWETHER_PEERS
              value: "bellwether-master-0.bellwether-master:4101,\
                bellwether-master-1.bellwether-master:4101,\
                bellwether-master-2.bellwether-master:4101,\
                bellwether-worker-0.bellwether-worker:4101,\
                bellwether-worker-1.bellwether-worker:4101"
            # The names under which clients may call the API. Add the host of your Ingress.
            - name: BELLWETHER_HTTP_HOSTS
              value: "bellwether,\
                bellwether.$(POD_NAMESPACE),\
                bellwether.$(POD_NAMESPACE).svc,\
                bellwether.$(POD_NAMESPACE).svc.cluster.local,\
                bellwether-leader,\
                bellwether-leader.$(POD_NAMESPACE),\
                bellwether-leader.$(POD_NAMESPACE).svc,\
                bellwether-leader.$(POD_NAMESPACE).svc.cluster.local,\
                bellwether-$(POD_ROLE),\
                bellwether-$(POD_ROLE).$(POD_NAMESPACE),\
                bellwether-$(POD_ROLE).$(POD_NAMESPACE).svc,\
                bellwether-$(POD_ROLE).$(POD_NAMESPACE).svc.cluster.local,\
                $(POD_NAME).bellwether-$(POD_ROLE),\
                $(POD_NAME).bellwether-$(POD_ROLE).$(POD_NAMESPACE),\
                $(POD_NAME).bellwether-$(POD_ROLE).$(POD_NAMESPACE).svc,\
                $(POD_NAME).bellwether-$(POD_ROLE).$(POD_NAMESPACE).svc.cluster.local"
          ports:
            - { name: mesh, containerPort: 4101 }
            - { name: content, containerPort: 4102 }
            - { name: http, containerPort: 9099 }
            - { name: mcp, containerPort: 9998 }
          # /livez needs no leader, so no pod is restarted for waiting on the others.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [bellwether, kubernetes, pre-stop, --wait=1m]
          terminationMessagePolicy: FallbackToLogsOnError
          # See docs/kubernetes.md. There is no CPU limit, because throttling delays heartbeats.
          resources:
            requests: { cpu: 100m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/bellwether, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: config, configMap: { name: bellwether-config } }
        - { name: tmp, emptyDir: {} }
