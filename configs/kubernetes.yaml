# Three nodes on Kubernetes, which find each other by a headless service. Build the image of configs/Dockerfile, push it to
# your registry, and make the mesh's secret once:
#
#   kubectl create secret generic mediamesh --from-literal=secret=$(openssl rand -hex 32) --from-literal=admin=$(openssl rand -hex 32)
#   kubectl apply -f configs/kubernetes.yaml
#
# Publish to rtmp://ADDRESS/live/demo and watch at http://ADDRESS/watch/live/demo, with the address of the service "mediamesh".

# For publishers and players. A node that has not got a stream fetches it from the one that has.
apiVersion: v1
kind: Service
metadata: {name: mediamesh}
spec:
  type: LoadBalancer
  selector: {app: mediamesh}
  ports:
    - {name: rtmp, port: 1935}
    - {name: http, port: 80, targetPort: 8080}
---
# For the nodes: its name has the addresses of all pods, also of those that are still joining.
apiVersion: v1
kind: Service
metadata: {name: mediamesh-nodes}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: mediamesh}
  ports:
    - {name: control, port: 7400}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mediamesh}
spec:
  serviceName: mediamesh-nodes
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: mediamesh}}
  template:
    metadata:
      labels: {app: mediamesh}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
    spec:
      # SIGTERM drains the node: it hands over its streams, and ends when its clients have left or after node.drain_s.
      terminationGracePeriodSeconds: 35
      securityContext: {runAsNonRoot: true, runAsUser: 10000, fsGroup: 10000}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: mediamesh}}
      containers:
        - name: node
          image: mediamesh
          env:
            - {name: MESH_NODE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MESH_NODE_DRAIN_S, value: "20"}
            - {name: MESH_NODE_WORKERS, value: auto}
            - {name: MESH_MESH_SEEDS, value: mediamesh-nodes}
            - {name: MESH_MESH_MDNS, value: "false"}
            - {name: MESH_SECRET, valueFrom: {secretKeyRef: {name: mediamesh, key: secret}}}
            # Clients come from the addresses of the cluster, so publishers need a token: meshctl token publish live/demo
            - {name: MESH_AUTH_PUBLISH, value: token}
            # So do the dashboard, the API and the metrics. Prometheus sends the secret "admin" as a bearer token.
            - {name: MESH_AUTH_READ, value: token}
            - {name: MESH_AUTH_ADMIN, valueFrom: {secretKeyRef: {name: mediamesh, key: admin}}}
          # The drain begins when the service no longer sends new clients here.
          lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
          ports:
            - {name: rtmp, containerPort: 1935}
            - {name: http, containerPort: 8080}
          startupProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 1, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2}
          livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5}
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {cpu: "2", memory: 3Gi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: state, mountPath: /state}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Mi}}
---
# An upgrade, or maintenance of the machines, stops one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: mediamesh}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: mediamesh}}
---
# More nodes for more players. This needs prometheus-adapter, with a rule that adds up the workers of each pod:
#
#   - seriesQuery: mesh_players
#     resources: {template: "<<.Resource>>"}
#     metricsQuery: sum by (<<.GroupBy>>) (mesh_players{<<.LabelMatchers>>})
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: mediamesh}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: mediamesh}
  minReplicas: 3
  maxReplicas: 10
  metrics:
    - type: Pods
      pods:
        metric: {name: mesh_players}
        target: {type: AverageValue, averageValue: "1000"}
