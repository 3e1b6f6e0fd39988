package configstore

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// FrontendsConfigMap is where the provisioner stores what the frontends' Services cannot hold. The key
	// RejectedPrefix plus a frontend's name says why the frontend's Service could not be applied.
	FrontendsConfigMap = "fronts"
	RejectedPrefix     = "refused."

	byFrontend = "front"
)

// Status describes how a frontend can be reached.
type Status struct {
	// Addresses come from the load balancer. Muster's load balancer also reports unavailable ports in their Ports.
	Addresses []corev1.LoadBalancerIngress
	// Ports are the current ports of the frontend's Service.
	Ports []corev1.ServicePort
	// Ready is set if at least one proxy is ready.
	Ready bool
	// Reason and Message say why an address or a port is missing, and are otherwise empty. Pending is
	// transient, and Refused means that the API server rejected the Service. Other reasons, such as PortInUse,
	// come from the load balancer.
	Reason, Message string
}

// The reasons that do not come from the load balancer.
const (
	ReasonPending = "Pending"
	ReasonRefused = "Refused"
)

// Frontends reports the status of frontends.
type Frontends struct {
	services *informer.Informer[*corev1.Service]
	slices   *informer.Informer[*discoveryv1.EndpointSlice]
	maps     *informer.Informer[*corev1.ConfigMap]
}

// NewFrontends uses caches that other controllers already need. Call it before the caches run.
func NewFrontends(caches *controller.Caches) *Frontends {
	f := &Frontends{
		services: controller.Cache[*corev1.Service](caches), slices: controller.Cache[*discoveryv1.EndpointSlice](caches),
		maps: controller.SelectedCache[*corev1.ConfigMap](caches, OwnNamespace()),
	}
	f.slices.AddIndex(byFrontend, frontendOf)
	return f
}

func frontendOf(s *discoveryv1.EndpointSlice) []string {
	if s.Namespace != ingressconfig.Namespace {
		return nil
	}
	return []string{s.Labels[discoveryv1.LabelServiceName]}
}

// Inputs must be added to the controller's inputs. affected returns the keys to reconcile when a frontend's
// Status may have changed, and must not block.
func (f *Frontends) Inputs(affected func(frontend string) []controller.Request) []controller.Input {
	each := func(frontends ...string) (out []controller.Request) {
		for _, frontend := range frontends {
			out = append(out, affected(frontend)...)
		}
		return out
	}
	return []controller.Input{
		controller.For(func(s *corev1.Service) []controller.Request {
			if s.Namespace != ingressconfig.Namespace {
				return nil
			}
			return affected(s.Name)
		}),
		controller.For(func(s *discoveryv1.EndpointSlice) []controller.Request { return each(frontendOf(s)...) }),
		controller.ForSelected(OwnNamespace(), func(m *corev1.ConfigMap) []controller.Request { return each(rejectedIn(m)...) }),
	}
}

// OwnNamespace selects the objects in the proxies' namespace.
func OwnNamespace() controller.Selection {
	return controller.Selection{Namespace: ingressconfig.Namespace}
}

func rejectedIn(m *corev1.ConfigMap) (frontends []string) {
	if m.Namespace != ingressconfig.Namespace || m.Name != FrontendsConfigMap {
		return nil
	}
	for key := range m.Data {
		if frontend, ok := strings.CutPrefix(key, RejectedPrefix); ok {
			frontends = append(frontends, frontend)
		}
	}
	return frontends
}

// Status returns the status of a frontend. Its slices belong to the cache and must not be modified.
func (f *Frontends) Status(frontend string) Status {
	var st Status
	waits := "does not exist yet: if this persists, see kubectl describe namespace " + ingressconfig.Namespace + " and the controller manager's log"
	if s, ok := f.services.Get(ingressconfig.Namespace, frontend); ok && s.DeletionTimestamp == nil {
		waits = "is waiting for an address from a load balancer"
		st.Addresses, st.Ports = s.Status.LoadBalancer.Ingress, s.Spec.Ports
		st.Ready = slices.ContainsFunc(f.slices.ByIndex(byFrontend, frontend), hasReady)
		if c := apimeta.FindStatusCondition(s.Status.Conditions, lbpool.Served); c != nil {
			st.Reason, st.Message = c.Reason, c.Message
		}
		if st.Reason == lbpool.NoEndpoints { // normal after the first shard
			st.Reason, st.Message = ReasonPending, "no proxy is ready: see kubectl get pods -n "+ingressconfig.Namespace
		}
	}
	if m, ok := f.maps.Get(ingressconfig.Namespace, FrontendsConfigMap); ok && m.Data[RejectedPrefix+frontend] != "" {
		st.Reason, st.Message = ReasonRefused, m.Data[RejectedPrefix+frontend]
	}
	if len(st.Addresses) == 0 {
		st.Reason = cmp.Or(st.Reason, ReasonPending)
		st.Message = cmp.Or(st.Message, "Service "+ingressconfig.Namespace+"/"+frontend+" "+waits)
	}
	return st
}

func hasReady(s *discoveryv1.EndpointSlice) bool {
	return slices.ContainsFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool { return ptr.Deref(e.Conditions.Ready, true) })
}
