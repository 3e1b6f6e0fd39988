# Provisions the files in the directory dashboards. Copy this file to
# /etc/grafana/provisioning/dashboards, and the dashboards to the path below.
apiVersion: 1
providers:
- name: muster
  folder: Muster
  type: file
  options:
    path: /etc/grafana/dashboards/muster
