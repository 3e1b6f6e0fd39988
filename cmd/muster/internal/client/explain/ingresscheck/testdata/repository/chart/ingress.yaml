{{- if .Values.ingress }}
apiVersion: networking.k8s.io/v1
kind: Ingress
{{- end }}
