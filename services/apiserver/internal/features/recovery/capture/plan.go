package capture

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/appdata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// volume is a PVC with its local volume.
type volume struct {
	claim *corev1.PersistentVolumeClaim
	pv    *corev1.PersistentVolume
}

// volumesOf returns the volumes that an update could change, and whose data the trash may keep. omitted names the others.
func volumesOf(view state.View, id application.ID) (volumes []volume, omitted []string) {
	for _, claim := range appdata.Writable(view, id) {
		pv := stored.BoundVolume(view, claim)
		owner := metav1.GetControllerOf(claim)
		isEphemeral := owner != nil && owner.Kind == "Pod"
		switch {
		case pv == nil, isEphemeral:
		case volumebinding.LocalHost(pv) == "", localvolume.TrashDays(pv.Annotations, 1) == 0:
			omitted = append(omitted, claim.Name)
		default:
			volumes = append(volumes, volume{claim, pv})
		}
	}
	return volumes, omitted
}

// podsOf returns the pods whose hooks run: those that mount one of the volumes.
func podsOf(view state.View, volumes []volume) (pods []*corev1.Pod) {
	claims := claimsByNamespace(volumes)
	for namespace, names := range claims {
		for pod := range stored.List[corev1.Pod](view, "pods", namespace) {
			if slices.ContainsFunc(volumebinding.ClaimNames(pod), func(name string) bool { return slices.Contains(names, name) }) {
				pods = append(pods, pod)
			}
		}
	}
	return pods
}

func claimsByNamespace(volumes []volume) map[string][]string {
	claims := map[string][]string{}
	for _, v := range volumes {
		claims[v.claim.Namespace] = append(claims[v.claim.Namespace], v.claim.Name)
	}
	return claims
}

// newMoment describes the moment at the end of an application's newest revision, or before its first revision.
func newMoment(view state.View, id application.ID, number int) (*trashv1.Moment, error) {
	var record application.Record
	if configMap := stored.Get[corev1.ConfigMap](view, "configmaps", id.Namespace, id.RecordName()); configMap != nil {
		var err error
		if record, err = application.Of(configMap); err != nil {
			return nil, status.Error(codes.FailedPrecondition, err.Error())
		}
	}
	if record.Number() != number {
		return nil, status.Errorf(codes.Aborted, "the newest revision of application %s is %d, not %d", id.Name, record.Number(), number)
	}
	moment := &trashv1.Moment{
		Id: strings.ToLower(rand.Text()[:8]), Description: fmt.Sprintf("Before revision %d", number+1), Application: string(id.Kind) + "/" + id.Name,
	}
	// Otherwise the record does not say what has written the data.
	if number > 0 && application.IsCurrent(stored.Get[corev1.ConfigMap](view, "configmaps", id.Namespace, id.IndexName())) {
		moment.Revision = int32(number)
		moment.RevisionTime = timestamppb.New(record.Newest().Time)
	}
	if number > 0 && view.Level() >= level.DefaultProtection {
		// A user interrupts a migration that hangs, and such a revision has no outcome.
		moment.Failed = record.Newest().Outcome != application.Succeeded
	}
	return moment, nil
}

// divide returns a part for each node, or the response that says why a node cannot take part.
func divide(view state.View, volumes []volume, moment *trashv1.Moment) (parts []*part, skipped *recoveryv1.CaptureResponse) {
	claims := claimsByNamespace(volumes)
	for _, v := range volumes {
		host := volumebinding.LocalHost(v.pv)
		node := stored.NodeOf(view, host)
		if node == nil || !nodestate.Ready(node) {
			return nil, skip(recoveryv1.Skip_SKIP_FAILED, host, "it is not ready")
		}
		i := slices.IndexFunc(parts, func(p *part) bool { return p.node.Name == node.Name })
		if i < 0 {
			i = len(parts)
			parts = append(parts, &part{node: node})
		}
		own := proto.CloneOf(moment)
		own.Claims = claims[v.claim.Namespace]
		parts[i].volumes = append(parts[i].volumes, &trashv1.CapturedVolume{Uid: string(v.pv.UID), Moment: own})
	}
	for _, p := range parts {
		for _, v := range p.volumes {
			v.Moment.Inconsistent = len(parts) > 1 // ConfirmInstant clears it.
		}
	}
	return parts, nil
}

func skip(reason recoveryv1.Skip, node, detail string) *recoveryv1.CaptureResponse {
	return &recoveryv1.CaptureResponse{Skipped: reason, Detail: fmt.Sprintf("node %s: %.1000s", node, detail)}
}
