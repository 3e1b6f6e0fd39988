apiVersion: {{if .Has "job"}}batch/v1{{else}}apps/v1{{end}}
kind: {{.TaskKind}}
metadata: {name: task}
spec:
  {{- if .Has "job"}}
  template:
    spec:
      automountServiceAccountToken: false
      restartPolicy: OnFailure
      containers: [{name: task, image: "task:1"}]
  {{- else}}
  selector: {matchLabels: {app: task}}
  template:
    metadata:
      labels: {app: task}
      annotations: {muster.io/keep-completed: "true"}
    spec:
      automountServiceAccountToken: false
      containers: [{name: task, image: "task:{{.Versions.task}}", restartPolicy: OnFailure}]
  {{- end}}
