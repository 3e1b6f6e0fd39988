package metakey

func written(form Form, name string, on []string, meaning string) Key {
	return Key{Name: name, Form: form, On: on, Internal: true, Meaning: meaning}
}

// internalKeys returns the annotations and labels that Muster writes.
func internalKeys() []Key {
	return []Key{
		written(Annotation, "muster.io/rollout-request", workloads, "The latest `promote`, `abort` or `retry` of one step"),
		written(Annotation, "muster.io/rollout-state", revisions, "The phase, the step and the results of a checked rollout"),
		written(Label, "muster.io/rollout-side", slice, "Whether the pods are `new` or `stable`"),
		written(Annotation, "muster.io/rollout-traffic", slice, "How a rollout divides requests"),
		written(Annotation, "muster.io/restart-state", pod, "The pod's configuration is outdated"),
		written(Annotation, "muster.io/completed", []string{"Deployment.apps", "DaemonSet.apps", "ReplicaSet.apps", "ControllerRevision.apps"},
			"The pod templates whose work has finished"),
		written(Annotation, "muster.io/completed-earlier", pod, "The finished work that the pod does not repeat"),
		written(Annotation, "muster.io/findings", []string{"Event"}, "The causes that the event's message describes"),
		written(Annotation, "muster.io/replaces", pod, "The pod on an unreachable node that this pod replaces"),
		written(Annotation, "muster.io/image-volume-handover", pod, "The PVCs that get the files of the pod's `VOLUME` paths when it stops"),
		written(Label, "muster.io/may-sleep", slice, "The pods can sleep"),

		written(Annotation, "muster.io/path", volume, "The volume's directory"),
		written(Annotation, "muster.io/size-limit", volume, "Whether the node enforces the volume's size"),
		written(Annotation, "muster.io/placement", volume, "The nodes that have copies"),
		written(Annotation, "muster.io/move-to", volume, "A request of `muster volume move`"),
		written(Annotation, "muster.io/promote", volume, "A request of `muster volume promote`"),
		written(Annotation, "muster.io/disarmed", volume, "The primary runs without a lease, so automatic failover is off"),
		written(Annotation, "muster.io/data-lost", volume, "Why the node cannot read the data"),
		written(Annotation, "muster.io/data-source", volume, "The snapshot, volume, backup or entry of the trash that the volume waits for"),
		written(Annotation, "muster.io/held-for-restore", volume, "The restore that keeps pods off the volume"),
		written(Annotation, "muster.io/moment", volume, "The restore point whose data the volume has"),
		written(Annotation, "muster.io/restoring", claim, "The state of an unfinished or failed in-place restore"),
		written(Annotation, "muster.io/restored-from", volume, "The backup that was restored"),
		written(Annotation, "muster.io/expected-host-paths", []string{"Namespace", "Node", "Pod", "PersistentVolume"},
			"The host paths that had data at their last backup, or before the cluster was restored"),
		written(Annotation, "muster.io/original-paths", namespace, "The host paths and NFS exports that a restored copy must not write to"),
		written(Annotation, "muster.io/restore", claim, "The PVC waits for a restore that an administrator has requested"),
		written(Annotation, "muster.io/provision-on", claim, "A request of `muster volume import` for a volume without a pod"),
		written(Annotation, "muster.io/promised", []string{"CSIStorageCapacity.storage.k8s.io"}, "The total size of the node's volumes"),
		written(Annotation, "muster.io/orphans", []string{"CSIStorageCapacity.storage.k8s.io"}, "The node's orphaned volumes"),
		written(Annotation, "muster.io/local-snapshot", snapshot, "Muster manages the snapshot's finalizers"),
		written(Annotation, "muster.io/node", content, "The node that has the snapshot"),
		written(Annotation, "muster.io/snapshot-batch", content, "The snapshots that are taken together"),
		written(Annotation, "muster.io/volume", attachments, "The CSI volume"),
		written(Annotation, "muster.io/volume-attachment", lease, "The VolumeAttachment that holds the lock"),
		written(Label, "muster.io/volume-lock", lease, "The Lease keeps a CSI volume on one node"),
		written(Annotation, "muster.io/heartbeat", lease, "How long after the holder's last heartbeat the servers release the Lease"),
		written(Annotation, "muster.io/default-storage-class", namespace, "The default StorageClass has been created once"),
		written(Annotation, "muster.io/default-snapshot-class", namespace, "The default VolumeSnapshotClass has been created once"),

		written(Annotation, "muster.io/restored-at", node, "When the cluster was last restored"),
		written(Annotation, "muster.io/external-ip", node, "The value of the key `external-ip`"),
		written(Annotation, "muster.io/observed-ip", node, "The public address of a node behind NAT"),
		written(Annotation, "muster.io/tunnel", node, "The servers reach the node through a tunnel"),
		written(Annotation, "muster.io/vxlan-port", node, "The node's VXLAN port, if it is not 8472"),
		written(Annotation, "muster.io/overlay", node, "The unencrypted overlay that the node accepts"),
		written(Annotation, "muster.io/other-addresses", node, "The addresses of the node's other interfaces"),
		written(Annotation, "muster.io/wireguard-switching", node, "Present until the node reaches all other nodes through WireGuard"),
		written(Annotation, "muster.io/wireguard-key", node, "The node's public WireGuard key"),
		written(Annotation, "muster.io/wireguard-key-proof", node, "Proof that the key belongs to the node"),
		written(Annotation, "upgrade.muster.io/order", node, "The signed order to upgrade"),
		written(Annotation, "upgrade.muster.io/report", node, "The progress of the node's upgrade"),
		written(Annotation, "muster.io/external-ips", slice, "The public addresses of the servers"),

		written(Annotation, "muster.io/issuer", secret, "The ACME issuer of a certificate"),
		written(Annotation, "muster.io/seal", secret, "A hash that shows that Muster wrote the certificate"),
		written(Annotation, "muster.io/acme-for", secret, "What an ACME account or order belongs to"),
		written(Annotation, "muster.io/former-token-sha256", secret, "The hash of a service account's previous token"),
		written(Annotation, "muster.io/routes-of", secret, "The object whose routes the Secret holds"),
		written(Label, "muster.io/routes-by", secret, "The controller that wrote the routes"),
		written(Label, "muster.io/front", secret, "The frontend that serves the routes"),
		written(Annotation, "muster.io/front-of", service, "The Gateway that the Service belongs to"),
		written(Annotation, "muster.io/agent-versions", pod, "The agents' versions, so that an upgrade replaces the ingress proxies"),
		written(Annotation, "muster.io/applied", nil, "A hash of what the ingress controller has applied"),

		written(Label, "muster.io/git-source", nil, "The Git source that the object is a part of"),
		written(Annotation, "muster.io/inventory", nil, "The inventory of `muster apply --prune` that tracks the object"),
		written(Annotation, "muster.io/confidential", nil, "The object has a decrypted value, so the change history omits its content"),
		written(Annotation, "muster.io/confined-revisions", secret, "The revisions of an application that a user without cluster-wide permissions has written"),
		written(Label, "muster.io/inventory-format", []string{"ConfigMap"}, "The ConfigMap is an inventory in this format"),
		written(Label, "muster.io/application-record", []string{"ConfigMap", "Secret"}, "The object is a part of the record of a `compose` or `manifests` application"),
	}
}

// otherNames returns the names that are neither annotations nor labels.
func otherNames() []Key {
	value := func(name, kind, meaning string) Key { return written(Value, name, []string{kind}, meaning) }
	return []Key{
		value("muster.io/local", "StorageClass.storage.k8s.io", "The `provisioner` of local volumes"),
		value("muster.io/ingress", "IngressClass.networking.k8s.io", "The `controller` of the built-in ingress"),
		value("muster.io/gateway", "GatewayClass.gateway.networking.k8s.io", "The `controllerName` of the built-in ingress"),
		value("muster.io/certificate", "Gateway.gateway.networking.k8s.io", "A listener's TLS option, which acts like the annotation"),
		value("muster.io/nodes", "Service", "The `loadBalancerClass` for the nodes' addresses"),
		value("muster.io/pool", "Service", "The `loadBalancerClass` for the address pool"),
		value("muster.io/restoring", "Node", "The taint that holds pods until `muster machine init --restore` has joined all machines"),
		value("muster.io/acme", "Secret", "The `type` of ACME accounts and orders"),
		value("muster.io/alert-receiver", "Secret", "The `type` of a receiver of alerts"),
		value("muster.io/headers", "Secret", "The `type` of an Ingress's request headers"),
		value("muster.io/routes", "Secret", "The `type` of the ingress proxies' configuration"),
		value("muster.io/restart-on-change", "Secret", "The `type` of a workload's record of its configuration"),
		value("muster.io/application-revisions", "Secret", "The `type` of the contents of an application's revisions"),
		value("muster.io/object", "Event.audit.k8s.io", "The audit annotation that names the object whose history was read"),
		written(Finalizer, "muster.io/local-data", volume, "The node has not yet deleted or retained the data"),
		written(Condition, "muster.io/Rollout", deployment,
			"The phase of a checked rollout. It is `False` if a pause has followed a complete rollout"),
		written(Condition, "muster.io/Sleeping", pod, "The pod sleeps or is waking"),
		written(Condition, "muster.io/Healthy", pod, "The result of the pod's Docker health checks"),
		written(Condition, "muster.io/RequestsHandled", pod, "The container requests that the agent has carried out"),
		written(Condition, "muster.io/Standby", claim, "The standby has a complete copy"),
		written(Condition, "muster.io/LoadBalancerServed", service, "Why the load balancer is not served"),
		written(Condition, "muster.io/LoadBalancerAnnounced", service, "The node that announces the load balancer's address"),
	}
}
