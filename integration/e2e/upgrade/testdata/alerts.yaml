# One alert of each kind: a problem and a custom rule.
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: broken}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      containers:
      - name: worker
        image: busybox
        imagePullPolicy: IfNotPresent
        command: [sleep, 1d]
        envFrom: [{secretRef: {name: password}}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rules
  namespace: broken
  labels: {muster.io/alert-rules: "true"}
data:
  rules.yml: |
    groups:
    - name: test
      rules:
      - alert: Always
        expr: vector(1)
        labels: {severity: warning}
