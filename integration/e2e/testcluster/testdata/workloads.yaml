apiVersion: v1
kind: Namespace
metadata: {name: a}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: a}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      initContainers: [{name: init, image: db}, {name: sidecar, image: db, restartPolicy: Always}]
      containers: [{name: db, image: db}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: gated, namespace: a}
spec:
  readinessGates: [{conditionType: example.com/gate}]
  containers: [{name: web, image: web}]
