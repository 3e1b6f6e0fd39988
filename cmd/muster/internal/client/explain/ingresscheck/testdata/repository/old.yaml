{apiVersion: extensions/v1beta1, kind: Ingress, metadata: {name: old}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: controller, labels: {app.kubernetes.io/name: ingress-nginx}}
data: {whitelist-source-range: 10.0.0.0/8}
