// Package composerole says whether a Compose service is a server, a worker or a task, and therefore what an exit with code 0
// means. It reads only what every version of `muster compose` has written, so a role needs no stored data.
package composerole

import (
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/published"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/model/workload"
)

// Role is what a service is expected to do.
type Role string

// The roles.
const (
	// Server has clients, so it must keep running.
	Server Role = "server"
	// Worker has no clients, and is restarted after each exit. It may exit after each batch.
	Worker Role = "worker"
	// Task has finished when it exits with code 0.
	Task Role = "task"
)

// The conditions of depends_on.
const (
	awaitedStarted   = "service_started"
	awaitedHealthy   = "service_healthy"
	awaitedCompleted = "service_completed_successfully"
)

// longestTask is the run after which a service that could be a server or a task counts as a server.
const longestTask = 10 * time.Minute

var (
	// acmeClient matches the images of the well-known tasks that publish a port: they serve a challenge, and exit.
	acmeClient = regexp.MustCompile(`(^|/)(certbot|lego|acme\.sh|dehydrated)($|[/:@])`)
	// taskName matches the usual names of tasks. Some inherit a server's health check, or report their result with one.
	taskName = regexp.MustCompile(`(^|-)(setup|init|migrate|migrations?|seed|bootstrap)($|-)`)
)

// Finder returns the role of one of a pod's containers.
type Finder func(pod *corev1.Pod, container string) Role

// Namespace has the facts about a namespace's services that their pods lack.
type Namespace struct {
	services []*corev1.Service
	// containers has the container of each service, and awaited the conditions that its dependents wait for.
	containers map[nameInProject]string
	awaited    map[nameInProject][]string
}

type nameInProject struct{ project, name string }

// NewNamespace takes the workloads and the Services of one namespace. It ignores the other objects.
func NewNamespace[T metav1.Object](objects []T) *Namespace {
	n := &Namespace{containers: map[nameInProject]string{}, awaited: map[nameInProject][]string{}}
	dependencies := map[nameInProject][]string{}
	for _, o := range objects {
		if service, ok := any(o).(*corev1.Service); ok {
			n.services = append(n.services, service)
			continue
		}
		project := o.GetLabels()[composemeta.ProjectLabel]
		for _, s := range servicesOf(o) {
			n.containers[nameInProject{project, s.Name}] = s.Container
			for _, d := range s.DependsOn {
				key := nameInProject{project, d.Service}
				dependencies[key] = append(dependencies[key], d.Condition)
			}
		}
	}
	for service, conditions := range dependencies {
		n.awaited[nameInProject{service.project, n.containers[service]}] = conditions
	}
	return n
}

// service is an entry of the annotation metakey.ComposeServices.
type service struct {
	Name      string `json:"name"`
	Container string `json:"container"`
	DependsOn []struct {
		Service, Condition string
	} `json:"dependsOn"`
}

// servicesOf ignores the copy of the annotation that a ReplicaSet has.
func servicesOf(o metav1.Object) (services []service) {
	text := o.GetAnnotations()[metakey.ComposeServices]
	if text == "" || metav1.GetControllerOfNoCopy(o) != nil || bounded.UnmarshalJSON([]byte(text), &services) != nil {
		return nil
	}
	return services
}

// ServiceName returns the name that a workload's container has in the Compose file, or "".
func ServiceName(workload metav1.Object, container string) string {
	for _, s := range servicesOf(workload) {
		if s.Container == container {
			return s.Name
		}
	}
	return ""
}

// DependsOn reports whether a service of a workload has a service of another workload in its depends_on.
func DependsOn(workload, other metav1.Object) bool {
	if workload.GetLabels()[composemeta.ProjectLabel] != other.GetLabels()[composemeta.ProjectLabel] {
		return false
	}
	provided := servicesOf(other)
	for _, s := range servicesOf(workload) {
		for _, d := range s.DependsOn {
			if slices.ContainsFunc(provided, func(p service) bool { return p.Name == d.Service }) {
				return true
			}
		}
	}
	return false
}

// Of is a Finder for the namespace's pods.
func (n *Namespace) Of(pod *corev1.Pod, container string) Role {
	c := specOf(pod, container)
	awaited := n.awaited[nameInProject{pod.Labels[composemeta.ProjectLabel], container}]
	if c == nil || isKnownTask(pod, c) || slices.Contains(awaited, awaitedCompleted) {
		return Task
	}
	publishes, exposes := n.portsOf(pod, c)
	isChecked := composemeta.Managed(pod) && c.ReadinessProbe != nil
	isAwaitedHealthy := slices.Contains(awaited, awaitedHealthy)
	looksLikeServer := publishes || exposes || isChecked || isAwaitedHealthy
	mayHaveClients := looksLikeServer || slices.Contains(awaited, awaitedStarted)
	isRestarted := restart.On(&pod.Spec, c, 0) != restart.None
	switch {
	case isRestarted && mayHaveClients:
		return Server
	case isRestarted:
		return Worker
	case !mayHaveClients, !publishes && taskName.MatchString(container):
		return Task
	case isAwaitedHealthy, looksLikeServer && !isOfJob(pod), ranLong(pod, container):
		return Server
	}
	// `restart: "no"` declares a task, and a plain depends_on also orders services after a task.
	return Task
}

// portsOf reports whether a container has a port for clients outside the cluster, and a port for other services.
func (n *Namespace) portsOf(pod *corev1.Pod, c *corev1.Container) (publishes, exposes bool) {
	publishes = slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.HostPort != 0 })
	for _, s := range n.services {
		if !published.Selects(s, pod) || listenerOf(s, pod) != c.Name {
			continue
		}
		isDeclared := slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return !published.IsPlaceholder(p.Name, p.Port) })
		exposes = exposes || (isDeclared && composemeta.Managed(s))
		publishes = publishes || s.Spec.Type == corev1.ServiceTypeLoadBalancer || s.Spec.Type == corev1.ServiceTypeNodePort
	}
	return publishes, exposes
}

// listenerOf returns the container that a Service is for. In a shared network, only the first service can declare ports.
func listenerOf(s *corev1.Service, pod *corev1.Pod) string {
	if specOf(pod, s.Name) != nil {
		return s.Name
	}
	return pod.Spec.Containers[0].Name
}

func specOf(pod *corev1.Pod, container string) *corev1.Container {
	i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == container })
	if i < 0 {
		return nil
	}
	return &pod.Spec.Containers[i]
}

func isKnownTask(pod *corev1.Pod, c *corev1.Container) bool {
	kind, _ := workload.Of(pod)
	return kind == "CronJob" || composemeta.OneOff(pod) || acmeClient.MatchString(c.Image)
}

func isOfJob(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	return owner != nil && owner.Kind == "Job"
}

func ranLong(pod *corev1.Pod, container string) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		exit := c.State.Terminated
		return c.Name == container && exit != nil && exit.StartedAt.Unix() > 0 && exit.FinishedAt.Sub(exit.StartedAt.Time) > longestTask
	})
}
