// Package translate turns a Compose project into Kubernetes objects. It reads the files that the project mounts, and
// changes nothing. The caller supplies the facts about the cluster.
package translate

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/metakey"
)

// Labels of the objects of a project.
const (
	// LabelManagedBy has the value Manager on every object.
	LabelManagedBy = "app.kubernetes.io/managed-by"
	Manager        = "muster-compose"
	// LabelProject is on every object.
	LabelProject = composemeta.ProjectLabel
	// LabelService is on the objects and pods of one service.
	LabelService = "app.kubernetes.io/name"
)

// AnnotationHash is on Jobs, whose spec cannot be updated. It changes when the spec does.
const AnnotationHash = "com.docker.compose.config-hash"

// AnnotationMount is on the PVCs that are not named volumes, with one of the two values.
const (
	AnnotationMount = metakey.ComposeMount
	MountBind       = "bind"
	MountAnonymous  = "anonymous"
)

// Options are the facts that a translation needs besides the project.
type Options struct {
	// Namespace defaults to the project's Name.
	Namespace string
	// Domains are the values of --domain, as SERVICE[:PORT]=HOST.
	Domains []string
	// Skip lists the services to omit, the mounts of the Docker socket as SERVICE:PATH, and what is traefik.IsSkippable.
	Skip []string
	// OneOff is set for `muster compose run`.
	OneOff *OneOff
	// SharedNetworks are the networks with default names that other projects have joined.
	SharedNetworks []string
	// Node runs the services that mount absolute paths. It is empty if the user has yet to choose one.
	Node string
	// NodeIP is the address of Node, which host-gateway stands for.
	NodeIP string
	// CIDRs are those of the cluster's primary IP family. They are zero if they are unknown.
	CIDRs clusternetwork.Ranges
	// Images has the references with digests of the built and pulled images, by their names in the project.
	Images map[string]string
	// Mounts says how relative paths are mounted.
	Mounts MountOptions
	// ReadsImages is true if the caller reads the images, and then translates with ImageVolumes.
	ReadsImages bool
	// ImageVolumes lists the services in the order of their first deployment.
	ImageVolumes []ImageVolumes
	// Claims are the PVCs that exist.
	Claims []string
	// PodLabels has the labels of the deployed pod templates, by their LabelService.
	PodLabels map[string]map[string]string
	// ServicePorts has the ports of the project's deployed Services, by their names.
	ServicePorts map[string][]int32
	// ServiceGrants has the namespaces with which the project's deployed Services are shared, by their names.
	ServiceGrants map[string][]string
	// Names has the objects of the projects in the namespace.
	Names Names
	// Secrets is nil without a cluster. The name of each Secret then has a digest of its content.
	Secrets *KnownSecrets
	// PodAddresses keeps the services connecting from their pods' addresses instead of their cluster IPs.
	PodAddresses bool
	// Hostnames has, by service, the hostnames that replace those of its first replicas.
	Hostnames map[string][]string
	// Stack is set for a target of a Git source.
	Stack Stack
	// Protections are those of the project's last Plan.
	Protections []traefik.Protection
}

// Stack is a project's place in a commit.
type Stack struct {
	// Root is the checkout's directory, and Target the project's path in it.
	Root, Target string
	// Commit has what all targets contribute to Traefik's configuration.
	Commit traefik.Commit
	// OnSecrets is as in traefik.Config.
	OnSecrets func([]string)
}

// ImageVolumes has the absolute paths that a service's image declares as VOLUME.
type ImageVolumes struct {
	Service string   `json:"service"`
	Paths   []string `json:"paths,omitempty"`
	// InMount are the paths whose files a pod has had in the mount above them. They stay there.
	InMount []string `json:"inMount,omitempty"`
	// Port is the lowest TCP port that the image declares with EXPOSE, or 0.
	Port int32 `json:"port,omitempty"`
}

// Plan is a translated project. Its objects have no status, and their order is stable.
type Plan struct {
	Project, Namespace string
	// Objects are all objects but the workloads. All but the PVCs have the LabelService of their workload.
	Objects []*unstructured.Unstructured
	// Services come after their dependencies.
	Services []Service
	Volumes  []Volume
	Mounts   Mounts
	Warnings []string
	// Origins has an entry for each of the Warnings that begins with the position of a setting.
	Origins  map[string]Origin
	Prefixed []Prefixed
	// DatabaseMounts are the mount paths at which Options.OneOff can write to the files of a known database.
	DatabaseMounts []string
	// Pinned is true if the objects depend on Options.Node.
	Pinned bool
	// Capture is x-muster.capture_on_update.
	Capture capture.Mode
	// Protections are what the routers owe to Traefik's configuration.
	Protections []traefik.Protection
	// WithoutPort has, by service, the error that applies unless the caller finds a port in the image. Until then the
	// service's routers have a provisional port.
	WithoutPort map[string]string
}

// Service is one service of a project.
type Service struct {
	// Name is the name in the Compose file.
	Name string
	// Workload is a Deployment, a DaemonSet, a Job or a CronJob. Services that share a pod share it. A job with several
	// schedules has a Service for each.
	Workload *unstructured.Unstructured
	// Container is the service's container in the workload's pods.
	Container string
	DependsOn []Dependency
	// URLs are the addresses that the ingress serves.
	URLs []string
}

// Dependency is an entry of depends_on.
type Dependency struct {
	Service string
	// Condition is service_started, service_healthy or service_completed_successfully.
	Condition         string
	Required, Restart bool
}

// Volume is a PVC that the project uses.
type Volume struct {
	Claim string
	// DockerName is the name that Docker Compose gives the volume. It is empty for bind mounts and anonymous volumes.
	DockerName string
	// Upload is the local directory that fills the PVC when it is created, or "". It can also be a regular file, which
	// belongs in the PVC's root.
	Upload string
	// Group is the same for all volumes that must be on one node. Node is that node, or "" for any node.
	Group, Node string
	// External volumes must exist, and are never created or deleted.
	External bool
	// Services mount the volume.
	Services []string
}
