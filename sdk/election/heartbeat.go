package election

import (
	"context"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/wait"
	leasev1 "github.com/musterhq/muster/proto/muster/lease/v1"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// heartbeatShare is the ratio of the renew deadline to the time that a heartbeat may take. The rest is left for
	// the writes that replace a failed heartbeat.
	heartbeatShare = 6
	// heartbeatPause is how long the leader writes its renewals after a heartbeat has failed.
	heartbeatPause = 10 * time.Second
)

// hasHeartbeats reports whether the servers accept heartbeats for the lease.
func (e *elector) hasHeartbeats() bool {
	return e.Namespace == metav1.NamespaceSystem && (e.Name == "kube-scheduler" || e.Name == "kube-controller-manager")
}

// heartbeat renews the lease without a write, and returns it as stored. It returns nil if the lease must be written.
func (e *elector) heartbeat(ctx context.Context, lease *coordinationv1.Lease, seconds int32) *coordinationv1.Lease {
	now := time.Now()
	if !e.hasHeartbeats() || holder(lease) != e.Identity || !now.Before(e.deadline) || now.Before(e.nextHeartbeat) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, e.renewDeadline()/heartbeatShare)
	defer cancel()
	request := &leasev1.HeartbeatRequest{Name: e.Name, ResourceVersion: lease.ResourceVersion, TimeoutSeconds: seconds}
	response, err := leasev1.NewLeaseServiceClient(e.Client.Conn()).Heartbeat(ctx, request)
	stored := &coordinationv1.Lease{}
	if err == nil {
		err = stored.Unmarshal(response.GetLease())
	}
	if err != nil {
		e.log.Debug("lease heartbeat failed", "error", err)
		e.nextHeartbeat = time.Now().Add(heartbeatPause)
		return nil
	}
	return stored
}

// watchReleases signals each release of the lease, until ctx ends. A lease with heartbeats does not expire at a
// time that candidates know.
func (e *elector) watchReleases(ctx context.Context, released chan<- struct{}) {
	leases := informer.New[*coordinationv1.Lease](e.Client, informer.Options{Namespace: e.Namespace, FieldSelector: "metadata.name=" + e.Name})
	leases.OnChange(func(_, now *coordinationv1.Lease) {
		if holder(now) == "" {
			wait.Notify(released)
		}
	})
	if err := leases.Run(ctx); err != nil {
		e.log.Debug("lease not watched", "error", err) // The candidate also polls.
	}
}
