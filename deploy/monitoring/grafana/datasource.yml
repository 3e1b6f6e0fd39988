# Provisions Muster's metrics history as a Prometheus data source. Copy this file to
# /etc/grafana/provisioning/datasources. Grafana must run in a pod, with a token in MUSTER_TOKEN.
# See docs/how-to/monitoring.md.
apiVersion: 1
datasources:
- name: Muster
  uid: muster
  type: prometheus
  access: proxy
  url: https://kubernetes.default.svc/prometheus
  jsonData:
    timeInterval: 15s
    httpMethod: POST
    manageAlerts: false
    prometheusType: Prometheus
    prometheusVersion: 2.50.1
    tlsAuthWithCACert: true
    httpHeaderName1: Authorization
  secureJsonData:
    tlsCACert: $__file{/var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
    # Grafana reads the token only when it starts, so the pod's own token, which expires, does not work.
    httpHeaderValue1: Bearer $MUSTER_TOKEN
