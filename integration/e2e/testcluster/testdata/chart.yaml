apiVersion: batch/v1
kind: Job
metadata: {name: migrate}
spec:
  completions: 3
  template:
    spec:
      restartPolicy: OnFailure
      containers: [{name: migrate, image: migrate}]
---
apiVersion: v1
kind: Pod
metadata: {name: server}
spec:
  restartPolicy: Never
  containers: [{name: server, image: server}]
---
apiVersion: v1
kind: Pod
metadata: {name: hook, annotations: {helm.sh/hook: test}}
spec:
  restartPolicy: Never
  containers: [{name: hook, image: hook}]
---
apiVersion: v1
kind: Service
metadata: {name: classed}
spec: {type: LoadBalancer, loadBalancerClass: example.com/other, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: dual}
spec: {type: LoadBalancer, ipFamilyPolicy: RequireDualStack, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: requested}
spec: {type: LoadBalancer, loadBalancerIP: 203.0.113.7, ports: [{port: 80}]}
