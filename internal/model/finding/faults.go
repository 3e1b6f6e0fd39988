package finding

// Fault is a variant of a Code. A reader treats a Fault that it does not know like none.
type Fault string

// The faults of images.
const (
	AccessDenied  Fault = "AccessDenied"
	ImageNotFound Fault = "ImageNotFound"
	// RegistryFailed, RegistryUnreachable and RegistryUntrusted have a Detail.
	RegistryFailed      Fault = "RegistryFailed"
	RegistryUnreachable Fault = "RegistryUnreachable"
	RegistryUntrusted   Fault = "RegistryUntrusted"
	RegistryRateLimited Fault = "RegistryRateLimited"
	// RegistryUnresolved has a Host.
	RegistryUnresolved Fault = "RegistryUnresolved"
	RegistryWithoutTLS Fault = "RegistryWithoutTLS"
	WrongPlatform      Fault = "WrongPlatform"
)

// The faults of probes.
const (
	// BadStatus has a Status.
	BadStatus Fault = "BadStatus"
	// ConnectionRefused has a Host and a Port.
	ConnectionRefused Fault = "ConnectionRefused"
	// ContainerStopped means that the node has stopped the container because of the probe.
	ContainerStopped Fault = "ContainerStopped"
	NoResponse       Fault = "NoResponse"
)

// The faults of scheduling.
const (
	AntiAffinity  Fault = "AntiAffinity"
	Cordoned      Fault = "Cordoned"
	HostPortInUse Fault = "HostPortInUse"
	// InsufficientResource has the resource's name as its Key.
	InsufficientResource Fault = "InsufficientResource"
	NodeAffinity         Fault = "NodeAffinity"
	NodeUnready          Fault = "NodeUnready"
	// NoNodes means that the cluster has no node.
	NoNodes Fault = "NoNodes"
	// OtherNode means that the pod's node affinity names another node, as for the pods of a DaemonSet.
	OtherNode   Fault = "OtherNode"
	TooManyPods Fault = "TooManyPods"
	// UntoleratedTaint has the taint's Key and Value.
	UntoleratedTaint Fault = "UntoleratedTaint"
)

// The faults of admission.
const (
	// MissingPriorityClass, QuotaNeedsRequests and WebhookFailed have a Subject.
	MissingPriorityClass Fault = "MissingPriorityClass"
	QuotaNeedsRequests   Fault = "QuotaNeedsRequests"
	WebhookFailed        Fault = "WebhookFailed"
	NamespaceTerminating Fault = "NamespaceTerminating"
	PodSecurity          Fault = "PodSecurity"
	// NeedsClusterPermission means that only a user with a ClusterRoleBinding may write the pod or template.
	NeedsClusterPermission Fault = "NeedsClusterPermission"
)

// The faults of routes and load balancers.
const (
	// AddressConflict means that another host uses a load balancer's address, which is the Host.
	AddressConflict Fault = "AddressConflict"
	// AddressOutsideNetwork means that the event's source node has no subnet with a load balancer's address, which is
	// the Host.
	AddressOutsideNetwork Fault = "AddressOutsideNetwork"
	// AnnotationFailsClosed means that an Ingress returns 503 because an annotation that may restrict access cannot be
	// applied.
	AnnotationFailsClosed Fault = "AnnotationFailsClosed"
	// MissingParent means that an object's class or parent does not exist.
	MissingParent Fault = "MissingParent"
)

// The other faults.
const (
	// MissingRequest means that a container lacks the request to which an autoscaler's target is relative.
	MissingRequest Fault = "MissingRequest"
	// PodNetwork means that the node could not connect the pod to the network.
	PodNetwork Fault = "PodNetwork"
	// RunsAsRoot means that the container violates runAsNonRoot.
	RunsAsRoot Fault = "RunsAsRoot"
)
