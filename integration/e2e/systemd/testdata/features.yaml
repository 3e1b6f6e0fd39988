apiVersion: v1
kind: Pod
metadata: {name: privileged, labels: {pod: privileged}}
spec:
  containers:
  - name: main
    image: busybox
    securityContext: {privileged: true}
    command: [sh, -c, "echo hello >/tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
    ports: [{containerPort: 8080, hostPort: 81}]
  - name: all
    image: busybox
    securityContext: {capabilities: {add: [ALL]}}
    command: [sh, -c, "grep CapEff /proc/self/status; exec sleep 1d"]
---
apiVersion: v1
kind: Pod
metadata: {name: own-users, labels: {pod: own-users}}
spec:
  hostUsers: false
  volumes: [{name: scratch, emptyDir: {}}]
  containers: [{name: main, image: busybox, command: [sleep, 1d], volumeMounts: [{name: scratch, mountPath: /scratch}]}]
---
apiVersion: v1
kind: Pod
metadata: {name: device}
spec:
  containers: [{name: main, image: "device:1", command: [/bin/sh, -c, "stat -c %F /data/null; exec sleep 1d"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: volumes, labels: {isolated: "true"}}
spec:
  shareProcessNamespace: true
  securityContext:
    runAsUser: 1000
    fsGroup: 2000
    sysctls: [{name: net.ipv4.tcp_keepalive_time, value: "123"}]
  volumes:
  - {name: memory, emptyDir: {medium: Memory}}
  - {name: secret, secret: {secretName: secret}}
  - {name: config, configMap: {name: config}}
  - {name: claim, persistentVolumeClaim: {claimName: claim}}
  - {name: image, image: {reference: busybox}}
  - {name: device, hostPath: {path: /dev/example, type: CharDevice}}
  containers:
  - name: main
    image: busybox
    command: [sleep, 1d]
    resources: {limits: {memory: 256Mi}}
    volumeMounts:
    - {name: memory, mountPath: /memory}
    - {name: secret, mountPath: /secret}
    - {name: config, mountPath: /sub-path, subPath: key}
    - {name: claim, mountPath: /claim}
    - {name: image, mountPath: /image}
    - {name: device, mountPath: /device}
---
apiVersion: v1
kind: Secret
metadata: {name: secret}
stringData: {key: secret}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: config}
data: {key: config}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: claim}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector: {pod: privileged}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: isolated}
spec: {podSelector: {matchLabels: {isolated: "true"}}, policyTypes: [Ingress]}
