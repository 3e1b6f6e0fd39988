apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: missing}
webhooks:
- name: missing.example.com
  clientConfig: {service: {namespace: default, name: missing}}
  rules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims]}]
  sideEffects: None
  admissionReviewVersions: [v1]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
