# A queue, and workers that scale between 0 and 5 replicas by its length. `make images` builds the image.
# To add 100 jobs:
#   kubectl create --raw '/api/v1/namespaces/default/services/queue:80/proxy/add?jobs=100' -f /dev/null
apiVersion: apps/v1
kind: Deployment
metadata:
  name: queue
spec:
  selector:
    matchLabels:
      app: queue
  template:
    metadata:
      labels:
        app: queue
    spec:
      containers:
      - name: queue
        image: muster.example/queue:v1
        ports:
        - name: metrics # A port with this name is scraped at /metrics.
          containerPort: 8000
---
apiVersion: v1
kind: Service
metadata:
  name: queue
spec:
  selector:
    app: queue
  ports:
  - port: 80
    targetPort: 8000
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  # The autoscaler owns replicas. Setting it to 0 here would pause autoscaling.
  selector:
    matchLabels:
      app: worker
  template:
    metadata:
      labels:
        app: worker
    spec:
      containers:
      - name: worker
        image: muster.example/queue:v1
        args: ["http://queue"]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: worker
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: worker
  minReplicas: 0
  maxReplicas: 5
  metrics:
  - type: External
    external:
      metric:
        name: queue_length
        selector:
          matchLabels:
            queue: jobs
      target:
        type: AverageValue
        averageValue: "10" # one worker for every 10 waiting jobs
  behavior:
    scaleUp:
      policies:
      - type: Pods
        value: 5
        periodSeconds: 15
    scaleDown:
      stabilizationWindowSeconds: 10 # The default is 300.
