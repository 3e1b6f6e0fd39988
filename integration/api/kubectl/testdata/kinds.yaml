# An object of every kind that is stored, for testKinds. $NS stands for the test's
# namespace, so that both kubectls make cluster-wide objects of their own.
{apiVersion: v1, kind: ConfigMap, metadata: {name: one}, data: {a: "1", b: "2"}, binaryData: {c: AAE=}}
---
{apiVersion: v1, kind: Endpoints, metadata: {name: two}, subsets: [{addresses: [{ip: 10.1.1.1}, {ip: 10.1.1.2}, {ip: 10.1.1.3}, {ip: 10.1.1.4}], ports: [{port: 80}]}]}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: one}, spec: {limits: [{type: Container, max: {cpu: "2"}, default: {cpu: "1"}, defaultRequest: {cpu: 100m}}]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: $NS-kinds}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $NS-kinds}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce, ReadOnlyMany], persistentVolumeReclaimPolicy: Retain, storageClassName: slow, hostPath: {path: /srv}, claimRef: {namespace: $NS, name: one}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: one}, spec: {accessModes: [ReadWriteMany], storageClassName: slow, resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: one, labels: {app: one}}, spec: {nodeSelector: {none: such}, readinessGates: [{conditionType: example.com/a}], containers: [{name: main, image: nginx}, {name: side, image: busybox}]}}
---
{apiVersion: v1, kind: PodTemplate, metadata: {name: one}, template: {metadata: {labels: {app: one}}, spec: {containers: [{name: main, image: nginx}, {name: side, image: busybox}]}}}
---
{apiVersion: v1, kind: ReplicationController, metadata: {name: one}, spec: {replicas: 0, selector: {app: rc}, template: {metadata: {labels: {app: rc}}, spec: {containers: [{name: main, image: nginx}]}}}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: one}, spec: {hard: {services.nodeports: "9", requests.cpu: "4", limits.cpu: "8"}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: one}, type: example.com/kind, data: {a: YQ==}}
---
{apiVersion: v1, kind: Service, metadata: {name: one}, spec: {type: NodePort, selector: {app: one, tier: front}, ports: [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}]}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: one}}
---
apiVersion: v1
kind: Event
metadata: {name: one}
involvedObject: {kind: Pod, namespace: $NS, name: one, fieldPath: "spec.containers{main}"}
reason: Tested
message: "it was seen\n"
type: Normal
source: {component: tester, host: here}
count: 3
---
{apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: one}, revision: 3, data: {a: b}}
---
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: one}, spec: {selector: {matchLabels: {app: ds}}, template: {metadata: {labels: {app: ds}}, spec: {nodeSelector: {disk: fast}, containers: [{name: main, image: nginx}]}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: one}, spec: {paused: true, replicas: 0, selector: {matchLabels: {app: dp}}, template: {metadata: {labels: {app: dp}}, spec: {containers: [{name: main, image: nginx}, {name: side, image: busybox}]}}}}
---
{apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: one}, spec: {replicas: 0, selector: {matchLabels: {app: rs}}, template: {metadata: {labels: {app: rs}}, spec: {containers: [{name: main, image: nginx}]}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: one}, spec: {serviceName: one, replicas: 0, selector: {matchLabels: {app: st}}, template: {metadata: {labels: {app: st}}, spec: {containers: [{name: main, image: nginx}]}}}}
---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: one}, spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: none}, maxReplicas: 5, metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}}]}}
---
{apiVersion: batch/v1, kind: CronJob, metadata: {name: one}, spec: {schedule: "*/5 * * * *", timeZone: Europe/Berlin, suspend: true, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: nginx}]}}}}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: one}, spec: {managedBy: example.com/nobody, completions: 3, parallelism: 2, manualSelector: true, selector: {matchLabels: {app: job}}, template: {metadata: {labels: {app: job}}, spec: {restartPolicy: Never, containers: [{name: main, image: nginx}]}}}}
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: $NS-kinds}
spec:
  signerName: example.com/signer
  expirationSeconds: 86400
  usages: [client auth]
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIWk1JR0FBZ0VBTUI0eERUQUxCZ05WQkFNTUJHcGhibVV4RFRBTEJnTlZCQW9NQkdSbGRuTXdXVEFUQmdjcQpoa2pPUFFJQkJnZ3Foa2pPUFFNQkJ3TkNBQVFaT2xrdmNPRnVscEIrMUhjV3IvL3NDYnp6N1Bja3ZvT1A1ZnZ2ClBFQ1VLOGs5T0VrNVpNSm9uTWQzZ2txRzBMRjB5eWZGWkRiN3NpYjRRUytyLzdCRW9BQXdDZ1lJS29aSXpqMEUKQXdJRFNBQXdSUUloQUtXR0J4ellWNk93YWdJVjQ5R3k3a0J0eHVLRktKaGNiLzVDeGNPSXNzQVNBaUJ5dmQ3aAplV2kxNXFMRnZta2RZbmlIQWJ1L01Jb0pZV3pCM2JCaHE5U3BMQT09Ci0tLS0tRU5EIENFUlRJRklDQVRFIFJFUVVFU1QtLS0tLQo=
---
apiVersion: certificates.k8s.io/v1
kind: ClusterTrustBundle
metadata: {name: "example.com:signer:$NS-kinds"}
spec:
  signerName: example.com/signer
  trustBundle: |
    -----BEGIN CERTIFICATE-----
    MIIBhDCCASugAwIBAgIUXZINnKVLgiJwLK0V3cf3fXnHYWIwCgYIKoZIzj0EAwIw
    FzEVMBMGA1UEAwwMZXhhbXBsZSByb290MCAXDTI2MTEyMjEyMDQxNloYDzIxMjYx
    MDI5MTIwNDE2WjAXMRUwEwYDVQQDDAxleGFtcGxlIHJvb3QwWTATBgcqhkjOPQIB
    BggqhkjOPQMBBwNCAAQZOlkvcOFulpB+1HcWr//sCbzz7PckvoOP5fvvPECUK8k9
    OEk5ZMJonMd3gkqG0LF0yyfFZDb7sib4QS+r/7BEo1MwUTAdBgNVHQ4EFgQUDw5O
    DlQHwOcYOWJalY7y47hA1hwwHwYDVR0jBBgwFoAUDw5ODlQHwOcYOWJalY7y47hA
    1hwwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNHADBEAiAbDaLoMeiwg5Gq
    g+IK9U0TrdccP6A9fSAsaLDi+k6QXQIgeix2no+52ETDCmbNo1W76OmQdu/U/P9Y
    PxPDXSMWja8=
    -----END CERTIFICATE-----
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: one}, spec: {holderIdentity: somebody, leaseDurationSeconds: 15}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: one}, addressType: IPv4, ports: [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}], endpoints: [{addresses: [10.1.1.1]}, {addresses: [10.1.1.2]}]}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: $NS-kinds}, spec: {controller: example.com/controller, parameters: {apiGroup: example.com, kind: Tuning, name: fast}}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: one}, spec: {ingressClassName: $NS-kinds, tls: [{hosts: [a.example.com], secretName: one}], rules: [{host: a.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: one, port: {number: 80}}}}]}}, {host: b.example.com}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: one}, spec: {podSelector: {matchLabels: {app: one}}, policyTypes: [Ingress]}}
---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: $NS-kinds}, handler: special}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: one}, spec: {minAvailable: 50%, selector: {matchLabels: {app: pdb}}}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: $NS-kinds}, rules: [{apiGroups: [""], resources: [pods], verbs: [get, list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: $NS-kinds}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: $NS-kinds}, subjects: [{kind: User, name: jane, apiGroup: rbac.authorization.k8s.io}, {kind: Group, name: devs, apiGroup: rbac.authorization.k8s.io}, {kind: ServiceAccount, name: one, namespace: $NS}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: one}, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: one}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: one}, subjects: [{kind: ServiceAccount, name: one, namespace: $NS}]}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: $NS-kinds}, value: 1000}
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: $NS.example.com}, spec: {attachRequired: false, podInfoOnMount: true, storageCapacity: true, volumeLifecycleModes: [Ephemeral]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: $NS-kinds}, spec: {drivers: [{name: a.example.com, nodeID: n1}, {name: b.example.com, nodeID: n2}]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: one}, storageClassName: slow, capacity: 10Gi}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $NS-kinds}, provisioner: example.com/nfs, reclaimPolicy: Retain, volumeBindingMode: WaitForFirstConsumer, allowVolumeExpansion: true}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: $NS-kinds}, spec: {attacher: nfs.example.com, nodeName: node1, source: {persistentVolumeName: $NS-kinds}}}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: $NS-kinds}, driverName: example.com, parameters: {iops: "100"}}
