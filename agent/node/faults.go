package node

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/sdk"
)

// maxMessage limits the message of a condition, which every agent caches.
const maxMessage = 1000

// Faults has the desired fault of some condition types. The zero Fault removes its condition.
type Faults map[corev1.NodeConditionType]nodefault.Fault

// SetFaults updates those conditions of the stored Node that differ from want.
func (r *Registrar) SetFaults(ctx context.Context, stored *corev1.Node, want Faults) error {
	var changes []any
	now := metav1.Now()
	for _, kind := range slices.Sorted(maps.Keys(want)) {
		f := want[kind]
		f.Message = clip.Bytes(f.Message, maxMessage)
		switch present := nodefault.Of(stored, kind); {
		case f == present:
		case f.Reason == "":
			changes = append(changes, map[string]any{"type": kind, "$patch": "delete"})
		case present.Reason != "":
			changes = append(changes, map[string]any{"type": kind, "reason": f.Reason, "message": f.Message, "lastHeartbeatTime": now})
		default:
			changes = append(changes, corev1.NodeCondition{
				Type: kind, Status: corev1.ConditionTrue, Reason: f.Reason, Message: f.Message, LastHeartbeatTime: now, LastTransitionTime: now,
			})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return r.patch(ctx, map[string]any{"conditions": changes})
}

// ReportFailure records on the Node why its agent has stopped. It uses only the Client, Name, Labels, Taints and
// Cloud of cfg. If create is true, a Node that does not exist yet is created for that purpose.
func ReportFailure(ctx context.Context, cfg Config, create bool, cause error) error {
	r := &Registrar{cfg: cfg}
	stored, err := sdk.Get[*corev1.Node](ctx, cfg.Client, "", cfg.Name)
	if apierrors.IsNotFound(err) && create {
		stored, err = sdk.Create(ctx, cfg.Client, &corev1.Node{
			Name: cfg.Name, Labels: r.labels(),
			Spec: corev1.NodeSpec{ProviderID: cfg.Cloud.ProviderID, Taints: r.taints()},
		})
	}
	if err != nil {
		return err
	}
	return r.SetFaults(ctx, stored, Faults{nodefault.AgentFailed: {Reason: string(nodefault.AgentFailed), Message: cause.Error()}})
}
