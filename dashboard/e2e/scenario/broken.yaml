# Broken applications. The user alex administers only this namespace.
apiVersion: v1
kind: Namespace
metadata: { name: payments }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: alex, namespace: payments }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: admin }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: User, name: alex }]
---
# It crashes.
apiVersion: apps/v1
kind: Deployment
metadata: { name: checkout, namespace: payments }
spec:
  replicas: 2
  selector: { matchLabels: { app: checkout } }
  template:
    metadata: { labels: { app: checkout } }
    spec:
      containers:
        - name: checkout
          image: shop.example/payments:2.4.0
          ports: [{ name: http, containerPort: 8080 }]
          resources: { requests: { cpu: 50m, memory: 32Mi }, limits: { memory: 64Mi } }
          readinessProbe: { httpGet: { path: /healthz, port: http } }
          env: [{ name: FAIL, value: password authentication failed for user "checkout" }]
---
apiVersion: v1
kind: Service
metadata: { name: checkout, namespace: payments }
spec:
  selector: { app: checkout }
  ports: [{ name: http, port: 80, targetPort: http }]
---
# Its Service's selector has a typo, so its Ingress responds with 503.
apiVersion: apps/v1
kind: Deployment
metadata: { name: gateway, namespace: payments }
spec:
  replicas: 1
  selector: { matchLabels: { app: gateway } }
  template:
    metadata: { labels: { app: gateway } }
    spec:
      containers:
        - name: gateway
          image: shop.example/payments:2.4.0
          ports: [{ name: http, containerPort: 8080 }]
          resources: { requests: { cpu: 50m, memory: 32Mi }, limits: { memory: 64Mi } }
          readinessProbe: { httpGet: { path: /healthz, port: http } }
---
apiVersion: v1
kind: Service
metadata: { name: gateway, namespace: payments }
spec:
  selector: { app: gatway }
  ports: [{ name: http, port: 80, targetPort: http }]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: gateway, namespace: payments }
spec:
  rules:
    - host: pay.example.com
      http:
        paths: [{ path: /, pathType: Prefix, backend: { service: { name: gateway, port: { name: http } } } }]
---
# Its image does not exist.
apiVersion: apps/v1
kind: Deployment
metadata: { name: receipts, namespace: payments }
spec:
  replicas: 1
  selector: { matchLabels: { app: receipts } }
  template:
    metadata: { labels: { app: receipts } }
    spec:
      containers:
        - name: receipts
          image: shop.example/payments:2.5.0
          ports: [{ name: http, containerPort: 8080 }]
          resources: { requests: { cpu: 50m, memory: 32Mi }, limits: { memory: 64Mi } }
          readinessProbe: { httpGet: { path: /healthz, port: http } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: history
  labels: { rbac.authorization.k8s.io/aggregate-to-admin: "true" }
rules: [{ apiGroups: [muster.io], resources: [history], verbs: [list] }]
