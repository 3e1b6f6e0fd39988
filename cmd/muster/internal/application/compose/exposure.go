package compose

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/exposure"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// awaitExposure lets pool addresses move to the nodes that run their pods.
func (d *deployment) awaitExposure(ctx context.Context) (e exposure.Exposure, err error) {
	_, err = d.view.Within(ctx, responseLimit, func(s watched.Snapshot) bool {
		e = exposure.Of(s, d.labels(), d.nodes)
		return e.Settled()
	})
	return e, err
}

func (d *deployment) reportExposure(ctx context.Context, e exposure.Exposure) {
	warnings := e.Warnings()
	if e.HasPorts() {
		options := sdk.ListOptions{Namespace: d.Namespace, FieldSelector: "reason=PortNotPublished"}
		events, err := sdk.List[*corev1.Event](ctx, d.API, options)
		if err == nil { // The services run, whether or not the user may read events.
			warnings = append(warnings, e.Conflicts(events.Items, d.before)...)
		}
	}
	slices.Sort(warnings)
	for _, warning := range slices.Compact(warnings) {
		d.Report.Warnf("%s", warning)
	}
	for _, note := range e.Notes() {
		d.Report.Note(note)
	}
}

// warnOfWiderPorts precedes the update of the Services, because the next `up` no longer sees the difference.
func (d *deployment) warnOfWiderPorts() {
	for _, m := range d.objects {
		if service, ok := m.typed.(*corev1.Service); ok && exposure.GainsNodeAddresses(service, d.before) {
			d.Report.Warnf("the ports of service %s were open only on its pool address, and now open on all addresses of its node, as in Docker: "+
				"to keep a port off a public address, write it as ADDRESS:8080:80", workload.ServiceLabel(service))
		}
	}
}
