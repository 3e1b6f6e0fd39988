apiVersion: v1
kind: Namespace
metadata: {name: {{.Namespace}}}
{{- range .Claims}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: {{.}}}
spec: {storageClassName: {{$.Class}}, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
{{- end}}
{{- range .Workloads}}
---
apiVersion: apps/v1
kind: {{.Kind}}
metadata: {name: {{.Name}}}
spec:
  {{- if eq .Kind "Deployment"}}
  strategy: {type: Recreate}
  {{- end}}
  selector: {matchLabels: {app: {{.Name}}}}
  template:
    metadata: {labels: {app: {{.Name}}}}
    spec:
      automountServiceAccountToken: false
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Node}}]}]}}
      containers:
      - name: shop
        image: shop:{{$.Version}}
        command: [linger, "{{$.Shutdown}}"]
        env: [{name: VERSION, value: "{{$.Version}}"}]
        volumeMounts:
        {{- range .Claims}}
        - {name: {{.}}, mountPath: /{{.}}}
        {{- end}}
      volumes:
      {{- range .Claims}}
      - {name: {{.}}, persistentVolumeClaim: {claimName: {{.}}}}
      {{- end}}
{{- end}}
