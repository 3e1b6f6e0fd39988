package volumebinding

// Kubernetes' annotations of PVCs and PersistentVolumes. k8s.io/component-helpers/storage/volume declares them too,
// but it imports client-go's scheme, which would add every alpha and beta API to the binary.
const (
	// AnnotationBindCompleted marks a PVC that has been bound.
	AnnotationBindCompleted = "pv.kubernetes.io/bind-completed"
	// AnnotationBoundByController marks a PVC or volume whose counterpart was not chosen by a user.
	AnnotationBoundByController = "pv.kubernetes.io/bound-by-controller"
	// AnnotationSelectedNode names the node for which a PVC's volume is provisioned.
	AnnotationSelectedNode = "volume.kubernetes.io/selected-node"
	// AnnotationProvisioner names the provisioner that a PVC waits for.
	AnnotationProvisioner = "volume.kubernetes.io/storage-provisioner"
	// AnnotationBetaProvisioner is the key of AnnotationProvisioner that older provisioners read.
	AnnotationBetaProvisioner = "volume.beta.kubernetes.io/storage-provisioner"
	// AnnotationProvisionedBy names the provisioner that created a volume.
	AnnotationProvisionedBy = "pv.kubernetes.io/provisioned-by"
	// AnnotationMigratedTo names the CSI driver that replaces an in-tree plugin.
	AnnotationMigratedTo = "pv.kubernetes.io/migrated-to"
)

// NoProvisioner is the provisioner of a StorageClass whose volumes an administrator creates.
const NoProvisioner = "kubernetes.io/no-provisioner"

// InTreeDeletionProtection is the finalizer that keeps an in-tree plugin's volume until its storage is deleted.
const InTreeDeletionProtection = "kubernetes.io/pv-controller"
