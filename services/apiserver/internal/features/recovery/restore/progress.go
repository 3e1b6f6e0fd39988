package restore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// podTimeout is how long a call waits for pods that use the remaining PVCs.
	podTimeout = 5 * time.Second
	// keepOutcomes is how long a call may take to read the outcome of a request.
	keepOutcomes = time.Hour
)

// outcome is how this server has ended a request.
type outcome struct {
	state   volumev1.RestoreNamespaceResponse_State
	message string
	at      time.Time
}

// recordOutcome records an outcome. It is called before the request is deleted, and counts from then on.
func (s *Service) recordOutcome(r request, as volumev1.RestoreNamespaceResponse_State, message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.outcomes, func(_ string, o outcome) bool { return time.Since(o.at) > keepOutcomes })
	s.outcomes[r.id()] = outcome{state: as, message: message, at: time.Now()}
}

// follow reports the progress of requests until each has finished, has failed, or has no pod.
func (s *Service) follow(ctx context.Context, open []request, send func(*report) error) error {
	if len(open) == 0 {
		return nil
	}
	if _, err := s.replica.Read(ctx); err != nil { // The local state must have the requests.
		return status.Error(codes.Unavailable, err.Error())
	}
	open, err := s.dropUnreadable(ctx, open, send)
	if err != nil {
		return err
	}
	sent := map[string]*report{}
	active := time.Now()
	for {
		view := s.replica.Store().View()
		var remaining []request
		for _, r := range open {
			now, unused := s.progress(view, r)
			if now.GetState() == waiting || now.GetState() == restoring {
				remaining = append(remaining, r)
				if !unused {
					active = time.Now()
				}
			}
			if !proto.Equal(sent[r.id()], now) {
				if err := send(now); err != nil {
					return err
				}
				sent[r.id()] = now
			}
		}
		open = remaining
		if len(open) == 0 || time.Since(active) >= podTimeout {
			return nil
		}
		if !wait.Sleep(ctx, pollInterval) {
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

// dropUnreadable reports the requests whose snapshots cannot be found, and returns the others. A PVC without a pod
// would otherwise seem to wait for data that never comes.
func (s *Service) dropUnreadable(ctx context.Context, all []request, send func(*report) error) (readable []request, err error) {
	for _, r := range all {
		destinations, _ := s.destinations(r.Data.Location) // The backups were read from one of the others.
		missing := withSnapshot(ctx, destinations, r.Data, nil)
		if missing == nil {
			readable = append(readable, r)
			continue
		}
		if err := send(&report{Subject: r.subject(), State: failed, Message: r.retrying(missing)}); err != nil {
			return nil, err
		}
	}
	return readable, nil
}

func (r request) subject() string { return "PersistentVolumeClaim/" + r.Claim.Name }

// retrying describes a failure that does not end a request.
func (r request) retrying(err error) string {
	if r.Original.Name != "" { // After the restore of a cluster, a node may have newer data.
		return oneLine(err) + " (the server keeps trying)"
	}
	return oneLine(err) + " (the server keeps trying until you delete the PVC, which has no data yet)"
}

// progress returns the state of a request, and whether it waits for a pod to be created.
func (s *Service) progress(view state.View, r request) (out *report, unused bool) {
	out = &report{Subject: r.subject(), State: restoring, Taken: timestamppb.New(r.Data.Taken), TotalBytes: r.Data.Size}
	s.mu.Lock()
	var j job
	if known := s.jobs[r.id()]; known != nil {
		j = *known
	}
	ended, known := s.outcomes[r.id()]
	s.mu.Unlock()
	_, pending := load(view, r.id())
	next := decide(view, r, s.now())
	switch {
	case !pending && !known:
		out.State = failed
		out.Message = "another server has ended the restore: `kubectl describe pvc` shows the result"
	case !pending && ended.state == restored:
		out.State = restored
		out.Bytes = r.Data.Size
	case !pending:
		out.State = ended.state
		out.Message = ended.message
	case next.action == discard:
		out.State = failed
		out.Message = next.reason
	case j.err != nil && j.cancel == nil:
		out.State = failed
		out.Message = r.retrying(j.err)
	case next.action == postpone:
		out.State = waiting
		out.Message = next.reason
		pod := unscheduledUser(view, r.Claim)
		if pod != nil {
			out.Message += whyUnscheduled(pod)
		}
		unused = next.volume == nil && pod == nil
	default:
		out.Bytes = j.bytes
	}
	return out, unused
}

// unscheduledUser returns the last pod that uses a PVC and waits for the scheduler, or nil. Only the scheduler provisions
// a volume, so a pod that has a node or has finished does not count.
func unscheduledUser(view state.View, claim ref) *corev1.Pod {
	var found *corev1.Pod
	for pod := range stored.List[corev1.Pod](view, "pods", claim.Namespace) {
		unscheduled := pod.Spec.NodeName == "" && !podstate.Terminal(pod)
		if unscheduled && slices.Contains(volumebinding.ClaimNames(pod), claim.Name) {
			found = pod
		}
	}
	return found
}

// whyUnscheduled returns what the scheduler has said about a pod, as an addition to a message, or "".
func whyUnscheduled(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Message != "" {
			return " (pod " + pod.Name + ": " + oneLine(errors.New(c.Message)) + ")"
		}
	}
	return ""
}
