package endpointslice

import (
	"fmt"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/backend"
)

// traits are what the ingress proxy must know about endpoints beyond their conditions. An endpoint has no
// metadata, so endpoints with different traits are in different slices.
type traits struct {
	side     rollout.SliceSide
	maySleep bool
}

func traitsOfBackend(b backend.Backend) traits {
	return traits{side: b.Side, maySleep: podsleep.Enabled(b.Pod.Annotations)}
}

func traitsOfSlice(s *discoveryv1.EndpointSlice) traits {
	return traits{side: rollout.SideOf(s), maySleep: s.Labels[podsleep.SliceLabel] == "true"}
}

// key is empty for ordinary endpoints. It omits the side's Traffic, so that a step updates slices in place.
func (t traits) key() string {
	if t == (traits{}) {
		return ""
	}
	return fmt.Sprintf("|%s|%t|%t", t.side.Revision, t.side.New, t.maySleep)
}

// mark records the traits in a slice. It overrides labels that were copied from the Service.
func (t traits) mark(s *discoveryv1.EndpointSlice) {
	t.side.Mark(&s.ObjectMeta)
	delete(s.Labels, podsleep.SliceLabel)
	if t.maySleep {
		metav1.SetMetaDataLabel(&s.ObjectMeta, podsleep.SliceLabel, "true")
	}
}
