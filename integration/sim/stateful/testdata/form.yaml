---
{
  "apiVersion": "v1",
  "kind": "PersistentVolumeClaim",
  "metadata": {
    "name": "db",
    "namespace": "default",
    "labels": {
      "app.kubernetes.io/name": "db"
    }
  },
  "spec": {
    "accessModes": [
      "ReadWriteOnce"
    ],
    "resources": {
      "requests": {
        "storage": "1Gi"
      }
    }
  }
}
---
{
  "apiVersion": "v1",
  "kind": "Service",
  "metadata": {
    "name": "db",
    "namespace": "default",
    "labels": {
      "app.kubernetes.io/name": "db"
    }
  },
  "spec": {
    "type": "ClusterIP",
    "selector": {
      "app.kubernetes.io/name": "db"
    },
    "ports": [
      {
        "name": "main",
        "port": 5432,
        "targetPort": "main"
      }
    ]
  }
}
---
{
  "apiVersion": "apps/v1",
  "kind": "Deployment",
  "metadata": {
    "name": "db",
    "namespace": "default",
    "labels": {
      "app.kubernetes.io/name": "db"
    }
  },
  "spec": {
    "replicas": 1,
    "strategy": {
      "type": "Recreate"
    },
    "selector": {
      "matchLabels": {
        "app.kubernetes.io/name": "db"
      }
    },
    "template": {
      "metadata": {
        "labels": {
          "app.kubernetes.io/name": "db"
        }
      },
      "spec": {
        "enableServiceLinks": false,
        "containers": [
          {
            "name": "db",
            "image": "db:1",
            "ports": [
              {
                "name": "main",
                "containerPort": 5432
              }
            ],
            "resources": {
              "requests": {
                "cpu": "100m",
                "memory": "128Mi"
              }
            },
            "readinessProbe": {
              "tcpSocket": {
                "port": "main"
              },
              "periodSeconds": 2
            },
            "lifecycle": {
              "preStop": {
                "sleep": {
                  "seconds": 3
                }
              }
            },
            "volumeMounts": [
              {
                "name": "data",
                "mountPath": "/var/lib/db/data"
              }
            ]
          }
        ],
        "volumes": [
          {
            "name": "data",
            "persistentVolumeClaim": {
              "claimName": "db"
            }
          }
        ]
      }
    }
  }
}
