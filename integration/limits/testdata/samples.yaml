# Objects that the samples of the other suites lack.
apiVersion: example.com/v1
kind: Document
metadata: {name: manual}
spec: {title: Manual, content: {words: 1}, tags: [draft], chapters: [{name: first}], pages: [{}]}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: additional}
spec: {cidrs: [10.200.0.0/24]}
---
# The ingress controller reads only the Ingresses of its own class.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: served}
spec:
  ingressClassName: muster
  tls: [{hosts: [shop.example.com], secretName: shop}]
  rules: [{host: shop.example.com, http: {paths: [{path: /cart, pathType: Prefix, backend: {service: {name: web, port: {name: web}}}}]}}]
