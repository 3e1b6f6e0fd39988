# The objects of one round. The Job completes when it has reached the pod through the Service.
apiVersion: v1
kind: Namespace
metadata: {name: NAME}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: NAME, namespace: NAME}
data: {index.html: NAME}
---
apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: NAME}
spec: {selector: {app: NAME}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Pod
metadata: {name: NAME, namespace: NAME, labels: {app: NAME}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: server
    image: busybox
    command: [httpd, -f, -h, /www]
    readinessProbe: {httpGet: {port: 80}, periodSeconds: 2, timeoutSeconds: 30}
    volumeMounts: [{name: www, mountPath: /www}]
  volumes: [{name: www, configMap: {name: NAME}}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: NAME, namespace: NAME}
spec:
  completions: 2
  parallelism: 2
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: client
        image: busybox
        command: [sh, -c, 'until wget -O- http://NAME; do sleep 1; done; head -c 20000 /dev/urandom | base64']
