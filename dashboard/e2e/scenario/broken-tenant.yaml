# This is applied by a separate command, so that the tenant may undo it.
# It fits on no node.
apiVersion: apps/v1
kind: Deployment
metadata: { name: ledger, namespace: payments }
spec:
  replicas: 1
  selector: { matchLabels: { app: ledger } }
  template:
    metadata: { labels: { app: ledger } }
    spec:
      containers:
        - name: ledger
          image: shop.example/payments:2.4.0
          ports: [{ name: http, containerPort: 8080 }]
          resources: { requests: { cpu: 500m, memory: 2Ti }, limits: { memory: 2Ti } }
          readinessProbe: { httpGet: { path: /healthz, port: http } }
