services:
  db:
    image: db:{{.Versions.db}}
    {{- if .Has "always"}}
    restart: always
    {{- end}}
    {{- if .Has "host-path"}}
    volumes: ["{{.HostPath}}:{{.MountPath}}"]
    deploy: {placement: {constraints: [node.hostname == node1]}}
    {{- else if not (.Has "anonymous")}}
    volumes: ["data:{{.MountPath}}"]
    {{- end}}
  {{- if .TaskKind}}
  task:
    image: task:{{.Versions.task}}
    {{- if .Has "job"}}
    restart: "no"
    {{- else if .Has "global-task"}}
    deploy: {mode: global}
    {{- end}}
    {{- if .Has "shared"}}
    volumes: ["data:/data"]
    depends_on: [db]
    {{- end}}
  {{- end}}
volumes:
  data: {}
