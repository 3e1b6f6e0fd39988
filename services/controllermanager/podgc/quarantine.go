package podgc

import (
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// quarantine is how long the agent of a deleted Node has to register it again. The value is Kubernetes'.
	quarantine = 40 * time.Second
	// unreachableQuarantine applies if the Node was unreachable when it was deleted, which is how
	// an administrator confirms that a machine is off.
	unreachableQuarantine = 3 * time.Second
	// retention is how long the end of a quarantine is remembered.
	retention = time.Hour
)

// Quarantine delays the release of a deleted Node's pods and volumes, because its machine may still be running.
type Quarantine struct {
	ends sync.Map // by node name
}

// NewQuarantine observes the deletion of Nodes. Call it before the informer runs.
func NewQuarantine(nodes *informer.Informer[*corev1.Node]) *Quarantine {
	q := &Quarantine{}
	nodes.OnChange(func(before, node *corev1.Node) {
		if node != nil {
			q.ends.Delete(node.Name)
			return
		}
		for name, end := range q.ends.Range {
			if time.Since(end.(time.Time)) > retention {
				q.ends.Delete(name)
			}
		}
		wait := quarantine
		if nodestate.Unreachable(before) {
			wait = unreachableQuarantine
		}
		q.ends.Store(before.Name, time.Now().Add(wait))
	})
	return q
}

// Left returns the remaining quarantine of a Node that does not exist, or 0. If the deletion was not observed,
// as after a leader change, the quarantine starts with the first call.
func (q *Quarantine) Left(node string) time.Duration {
	end, _ := q.ends.LoadOrStore(node, time.Now().Add(quarantine))
	return max(time.Until(end.(time.Time)), 0)
}
