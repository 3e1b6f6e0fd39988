package announce

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/exposure"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/once"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// awaitExposure lets pool addresses move to the nodes that run their pods.
func (a *Announcer) awaitExposure(ctx context.Context) (e exposure.Exposure, err error) {
	_, err = a.View.Within(ctx, responseLimit, func(s watched.Snapshot) bool {
		e = exposure.Of(s, a.Labels(), a.Nodes)
		return e.Settled()
	})
	return e, err
}

func (a *Announcer) reportExposure(ctx context.Context, e exposure.Exposure) {
	warnings := e.Warnings()
	if e.HasPorts() {
		options := sdk.ListOptions{Namespace: a.Namespace, FieldSelector: "reason=PortNotPublished"}
		events, err := sdk.List[*corev1.Event](ctx, a.API, options)
		if err == nil { // The services run, whether or not the user may read events.
			warnings = append(warnings, e.Conflicts(events.Items, a.Before)...)
		}
	}
	slices.Sort(warnings)
	for _, warning := range slices.Compact(warnings) {
		a.Report.Warnf("%s", warning)
	}
	for _, note := range e.Notes() {
		if a.Once.IsNew(once.Key("", note)) {
			a.Report.Note(note)
		}
	}
}

// WarnOfWiderPorts precedes the update of the Services, because the next `up` no longer sees the difference.
func (a *Announcer) WarnOfWiderPorts() {
	for _, m := range a.Objects {
		if service, ok := m.Typed.(*corev1.Service); ok && exposure.GainsNodeAddresses(service, a.Before) {
			a.Report.Warnf("the ports of service %s were open only on its pool address, and now open on all addresses of its node, as in Docker: "+
				"to keep a port off a public address, write it as ADDRESS:8080:80", workload.ServiceLabel(service))
		}
	}
}
