package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/exposure"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/sharednet"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
)

// joinedByOthers returns the project's networks that another project's `up` has shared.
func (d *deployment) joinedByOthers() []string {
	return sharednet.Shared(watched.All[*corev1.ConfigMap](d.Before))
}

// joinNetworks connects the selected services to the other projects on their networks, or reports why it cannot.
func (d *deployment) joinNetworks(ctx context.Context) error {
	mustExist := map[string]bool{}
	for _, m := range d.Objects {
		if service, ok := m.Typed.(*corev1.Service); ok {
			for _, network := range exposure.SharedNetworks(service) {
				mustExist[network] = true
			}
		}
	}
	for _, network := range d.file.Networks {
		if mustExist[network.Name] {
			mustExist[network.Name] = bool(network.External)
		}
	}
	for _, network := range slices.Sorted(maps.Keys(mustExist)) {
		if err := d.joinNetwork(ctx, network, mustExist[network]); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) joinNetwork(ctx context.Context, network string, mustExist bool) error {
	members, complete, err := sharednet.Members(ctx, d.API, network)
	if err != nil {
		return fmt.Errorf("find the projects on network %s: %w", network, err)
	}
	members = slices.DeleteFunc(members, func(m *sharednet.Member) bool {
		return m.Namespace == d.Namespace && m.Project == translate.Name(d.Plan.Project)
	})
	remedy := fmt.Sprintf("its owner must give it `name: %s` and `external: true`, and run `up`", network)
	switch {
	case len(members) > 0 || !mustExist:
	case complete:
		d.Report.Warnf("no other project is on the external network %s yet: check its name; if it is another project's default network, "+
			"repeat `up` after you have started that project", network)
	default:
		d.Report.Warnf("you may not list the projects on the external network %s: if it has a project's default name, it is private, and %s",
			network, remedy)
	}
	for _, m := range members {
		if !m.Private {
			continue
		}
		err := m.Share(ctx, d.API)
		switch {
		case apierrors.IsForbidden(err):
			d.Report.Warnf("the network %s is private to project %s, which you may not change: %s", network, m.Project, remedy)
		case err != nil:
			return err
		default:
			d.Report.Note(fmt.Sprintf("Any project can now join the network %s. To undo that, run `kubectl delete configmap -n %s %s`, "+
				"and then `up` for project %s.", network, m.Namespace, sharednet.Marker(network), m.Project))
		}
	}
	return nil
}
