// Package provisioner runs the ingress proxies while there are routes to serve. It manages their DaemonSet,
// their RBAC objects, and a LoadBalancer Service for each frontend, and removes them all after the last
// shard.
//
// Decide is pure. The Controller observes the cluster, calls Decide and executes the plan.
package provisioner

import (
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

// teardownDelay is how long the proxies and their Services outlive the last shard. An object that is deleted
// and recreated, as by `kubectl replace --force`, keeps its address, and does not wait for new proxies.
const teardownDelay = 10 * time.Second

// Config says how the cluster is set up.
type Config struct {
	// Disabled removes everything, even if shards exist.
	Disabled bool
	// NodePorts allocates node ports. Muster's load balancer needs none, but cloud load balancers do.
	NodePorts bool
}

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Config
	// Demands are the demands of all shards. Duplicates may be omitted.
	Demands []*Demand
	// Idle is how long there have been no demands.
	Idle time.Duration
	// Namespace and Proxies are nil if they do not exist.
	Namespace *corev1.Namespace
	Proxies   *appsv1.DaemonSet
	// Services are the frontends' Services, and Pods is the number of proxy pods.
	Services []*corev1.Service
	Pods     int
	// Outdated says that a proxy may run another version than this controller.
	Outdated bool
	Nodes    []*corev1.Node
	PortMap  PortMap
	// Kept is the stored record of the administrators' settings.
	Kept Kept
}

// Plan is the desired state.
type Plan struct {
	// Proxies is the desired DaemonSet, which implies its RBAC objects. nil leaves both unchanged.
	Proxies *appsv1.DaemonSet
	// Services are applied after PortMap is stored. Rejected says why a frontend gets no Service.
	Services []*corev1.Service
	PortMap  PortMap
	Rejected map[string]string
	// Kept is stored before anything is deleted.
	Kept Kept
	// Close are the Services to delete.
	Close []*corev1.Service
	// Stop deletes the DaemonSet, Revoke its RBAC objects, and Clear the namespace.
	Stop, Revoke, Clear bool
	// RequeueAfter is when to reconcile again without a change; 0 is never.
	RequeueAfter time.Duration
}

// Decide returns the next step.
func Decide(o Observed) Plan {
	if o.Namespace == nil || o.Namespace.DeletionTimestamp != nil {
		// The shards are deleted with the namespace. Their controllers recreate it if they still need it.
		return Plan{Revoke: true, Kept: o.Kept}
	}
	if o.Disabled {
		o.Demands, o.Idle = nil, teardownDelay
	}
	frontends := gather(o.Demands)
	plan := Plan{Rejected: map[string]string{}, Kept: o.Kept.updated(o.Proxies, o.Services)}
	lingers := len(frontends) == 0 && o.Idle < teardownDelay
	for _, s := range o.Services {
		if !lingers && frontends[s.Name] == nil && s.DeletionTimestamp == nil {
			plan.Close = append(plan.Close, s)
		}
	}
	plan.PortMap = o.PortMap.assign(frontends, o.Services, !o.Outdated)
	if len(frontends) == 0 {
		return teardown(o, plan)
	}
	plan.Proxies = proxies(o.Nodes, o.Proxies)
	for _, name := range slices.Sorted(maps.Keys(frontends)) {
		switch f, local := frontends[name], plan.PortMap.Ports[name]; {
		case f.Unreadable: // The shard is from a later version, so leave its Service alone.
		case len(local) < len(f.Ports):
			plan.Rejected[name] = "the proxies have no free port left: delete unused listeners"
		default:
			plan.Services = append(plan.Services, service(f.Frontend, local, o.NodePorts))
		}
	}
	return plan
}

// teardown stops the proxies first, and deletes the namespace only when that will be quick: no shard can be
// stored while the namespace is terminating.
func teardown(o Observed, plan Plan) Plan {
	switch {
	case o.Idle < teardownDelay:
		plan.RequeueAfter = teardownDelay - o.Idle
	case o.Proxies != nil:
		plan.Stop = true
	case o.Pods == 0 && len(o.Services) == 0:
		plan.Revoke = true
		plan.Clear = len(o.Demands) == 0 && plan.Kept.isEmpty() && o.Namespace.Labels[configstore.ManagedBy] == configstore.Manager
	}
	return plan
}
