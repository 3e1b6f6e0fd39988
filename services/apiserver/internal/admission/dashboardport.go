package admission

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// DashboardPort is the TCP port of the dashboard, or 0. A workload that receives the port's traffic on a node
// could read the tokens that browsers store for the dashboard, so the port is reserved.
//
// Workloads may have used the port before the dashboard did. While any object uses the port, servers start
// without the dashboard and the port is not reserved, so that controllers can still replace their pods.
type DashboardPort uint16

// checkDashboardPorts reserves the configured port, and the former port until the dashboard has left it.
func (o Options) checkDashboardPorts(r *Request) error {
	configured := DashboardPort(settings.Or(o.Settings.Get().DashboardPort, uint16(o.DashboardPort)))
	if err := configured.check(r); err != nil || o.ServedPort == nil {
		return err
	}
	if served := o.ServedPort(); served != configured {
		return served.check(r)
	}
	return nil
}

func (p DashboardPort) check(r *Request) error {
	if !p.usedBy(r.Kind, r.Object) || (r.Old != nil && p.usedBy(r.Kind, r.Old)) || p.Holder(r.Kinds, r.View.Stored) != "" {
		return nil
	}
	return r.deny(fmt.Sprintf("port %d/TCP is reserved for the dashboard: use another port, or move the dashboard with `muster settings set dashboard-port=PORT`", p))
}

// Holder describes a stored object that uses the port, or returns "".
func (p DashboardPort) Holder(kinds *registry.Table, stored func(resource string) iter.Seq[Found]) string {
	encoded := binary.AppendUvarint(nil, uint64(p)) // Most objects do not contain the number, and are not decoded.
	for _, k := range kinds.Kinds() {
		if k.Template == nil && !slices.Contains(k.Admission, "DashboardPort") {
			continue
		}
		for found := range stored(k.StoreResource()) {
			if !bytes.Contains(found.Value, encoded) {
				continue
			}
			if obj := k.New(); obj.Unmarshal(found.Value) == nil && p.usedBy(k, obj) {
				return k.GVK.Kind + " " + obj.GetNamespace() + "/" + obj.GetName()
			}
		}
	}
	return ""
}

// usedBy reports whether a Service, a pod or a pod template may use the port on a node's addresses.
func (p DashboardPort) usedBy(k *registry.Kind, obj registry.Object) bool {
	switch obj := obj.(type) {
	case *corev1.Service:
		return (obj.Spec.Type == corev1.ServiceTypeLoadBalancer || len(obj.Spec.ExternalIPs) > 0) &&
			slices.ContainsFunc(obj.Spec.Ports, func(port corev1.ServicePort) bool { return p.is(port.Protocol, port.Port) })
	case *corev1.Pod:
		return p.isHostPort(&obj.Spec)
	}
	template := k.Template(obj)
	return template != nil && p.isHostPort(&template.Spec)
}

func (p DashboardPort) isHostPort(spec *corev1.PodSpec) bool {
	for _, list := range [][]corev1.Container{spec.Containers, spec.InitContainers} {
		for i := range list {
			for _, port := range list[i].Ports {
				if p.is(port.Protocol, port.HostPort) || (spec.HostNetwork && p.is(port.Protocol, port.ContainerPort)) {
					return true
				}
			}
		}
	}
	return false
}

func (p DashboardPort) is(protocol corev1.Protocol, port int32) bool {
	return p != 0 && port == int32(p) && (protocol == "" || protocol == corev1.ProtocolTCP)
}
