package restore

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// podTimeout is how long a call waits for pods that use the remaining PVCs.
const podTimeout = 5 * time.Second

// follow reports the progress of requests until each has finished, has failed, or has no pod.
func (s *Service) follow(ctx context.Context, open []request, send func(*report) error) error {
	sent, active := map[string]*report{}, time.Now()
	for {
		view := s.replica.Store().View()
		var remaining []request
		for _, r := range open {
			now, unused := s.progress(view, r)
			if now.GetState() == waiting || now.GetState() == restoring {
				if remaining = append(remaining, r); !unused {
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
		if open = remaining; len(open) == 0 || time.Since(active) >= podTimeout {
			return nil
		}
		select {
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-time.After(pollInterval):
		}
	}
}

// progress returns the state of a request, and whether it waits for a pod to be created.
func (s *Service) progress(view state.View, r request) (out *report, unused bool) {
	out = &report{Subject: "PersistentVolumeClaim/" + r.Claim.Name, State: restoring, Taken: timestamppb.New(r.Data.Taken), TotalBytes: r.Data.Size}
	s.mu.Lock()
	var j job
	if known := s.jobs[r.id()]; known != nil {
		j = *known
	}
	s.mu.Unlock()
	switch next := decide(view, r); {
	case next.action == finish:
		out.State, out.Bytes = restored, r.Data.Size
	case next.action == discard:
		out.State, out.Message = failed, "the PVC or its volume was deleted"
	case j.err != nil && j.cancel == nil:
		out.State, out.Message = failed, oneLine(j.err)+" (the server keeps trying until you delete the PVC)"
	case next.action == wait:
		out.State, out.Message, unused = waiting, next.reason, next.volume == nil
		for pod := range list[corev1.Pod](view, "pods", r.Claim.Namespace) {
			unused = unused && !slices.Contains(volumebinding.ClaimNames(pod), r.Claim.Name)
		}
	default:
		out.Bytes = j.bytes
	}
	return out, unused
}
