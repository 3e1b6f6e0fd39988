{{define "claim"}}{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}{{end -}}
{{if not (.Has "statefulset" "host-path") -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db}
spec: {{template "claim"}}
---
{{end -}}
apiVersion: apps/v1
kind: {{.DatabaseKind}}
metadata: {name: db}
spec:
  {{- if .Has "statefulset"}}
  replicas: 1
  volumeClaimTemplates: [{metadata: {name: data}, spec: {{template "claim"}}}]
  {{- else if .Has "recreate"}}
  replicas: 1
  strategy: {type: Recreate}
  {{- else if .Has "no-surge"}}
  replicas: 1
  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  {{- end}}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      automountServiceAccountToken: false
      containers:
      - {name: db, image: "db:{{.Versions.db}}", volumeMounts: [{name: data, mountPath: "{{.MountPath}}"}]}
      {{- if .Has "host-path" "daemonset"}}
      nodeSelector: {kubernetes.io/hostname: node1}
      {{- end}}
      {{- if .Has "host-path"}}
      volumes: [{name: data, hostPath: {path: "{{.HostPath}}", type: DirectoryOrCreate}}]
      {{- else if not (.Has "statefulset")}}
      volumes: [{name: data, persistentVolumeClaim: {claimName: db}}]
      {{- end}}
