package aggregation

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// managed labels the APIServices that this package reconciles. Removing the label stops that.
	managed = "kube-aggregator.kubernetes.io/automanaged"
	// maxBatch is how many APIServices are stored in one transaction.
	maxBatch = 500
)

// synced identifies a state in which all local APIServices are up to date.
type synced struct {
	kinds *registry.Table
	mark  state.Mark
}

// Local returns the APIServices of the group versions that this server serves itself.
func Local(kinds []*registry.Kind) map[string]*apiregistrationv1.APIService {
	out := map[string]*apiregistrationv1.APIService{}
	for _, k := range kinds {
		gv := k.GVK.GroupVersion()
		name := gv.Version + "." + gv.Group
		if gv.Group == apiregistrationv1.GroupName || out[name] != nil || k.ResourceMetrics {
			continue // Users install the metrics APIService themselves, with tools that expect to create it.
		}
		since := "onstart"
		if k.DefinedBy != "" {
			since = "true"
		}
		p := standard(gv, k.DefinedBy != "")
		out[name] = &apiregistrationv1.APIService{
			Name: name, Labels: map[string]string{managed: since},
			Spec: apiregistrationv1.APIServiceSpec{Group: gv.Group, Version: gv.Version, GroupPriorityMinimum: p.Group, VersionPriority: p.Version},
		}
	}
	return out
}

// syncLocal creates and updates the local APIServices, and deletes obsolete ones. It ignores APIServices
// without the managed label.
func (a *Aggregator) syncLocal(ctx context.Context, view state.View) error {
	kinds, mark := a.config.Objects.Kinds(), view.Mark(resource, "")
	if a.synced == (synced{kinds, mark}) {
		return nil
	}
	kind, _ := kinds.ByKind(apiregistrationv1.SchemeGroupVersion.WithKind("APIService"))
	wanted := Local(kinds.Kinds())
	var changes []objects.Change
	for e := range view.List(resource, "") {
		var obj apiregistrationv1.APIService
		if err := obj.Unmarshal(e.Value()); err != nil {
			return fmt.Errorf("read APIService %q: %w", e.Key.Name, err)
		}
		want := wanted[e.Key.Name]
		delete(wanted, e.Key.Name)
		target, revision := objects.Target{Kind: kind, Name: e.Key.Name}, fmt.Sprint(e.ModRevision)
		switch {
		case obj.Labels[managed] == "":
		case want == nil:
			changes = append(changes, objects.Change{Target: target, Delete: &metav1.DeleteOptions{
				Preconditions: &metav1.Preconditions{ResourceVersion: &revision},
			}})
		case !reflect.DeepEqual(obj.Spec, want.Spec):
			obj.Spec = want.Spec
			obj.ResourceVersion = revision
			changes = append(changes, objects.Change{Target: target, Update: &obj})
		}
	}
	for _, want := range wanted {
		changes = append(changes, objects.Change{Target: objects.Target{Kind: kind}, Create: want})
	}
	for part := range slices.Chunk(changes, maxBatch) {
		if _, err := a.config.Objects.Transact(a.asServer(ctx), part, false); err != nil {
			return fmt.Errorf("store local APIServices: %w", err)
		}
	}
	if len(changes) == 0 {
		a.synced = synced{kinds, mark}
	}
	return nil
}

func (a *Aggregator) asServer(ctx context.Context) context.Context {
	return access.AsServer(ctx, a.config.Name, "")
}
