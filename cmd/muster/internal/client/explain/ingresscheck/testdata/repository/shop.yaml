apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations:
    nginx.ingress.kubernetes.io/auth-type: basic
    nginx.ingress.kubernetes.io/auth-secret: not-in-these-files
spec:
  ingressClassName: nginx
  tls: [{hosts: [shop.example.com], secretName: nor-this}]
  rules: [{host: shop.example.com}]
  defaultBackend: {service: {name: shop, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: admin
  namespace: staff
  annotations:
    nginx.ingress.kubernetes.io/configuration-snippet: deny all;
    nginx.ingress.kubernetes.io/proxy-buffer-size: 16k
spec:
  ingressClassName: internal
  rules: [{host: shop.example.com}]
