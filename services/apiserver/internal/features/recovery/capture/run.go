package capture

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
)

// finishTimeout limits each call that follows the copies.
const finishTimeout = 30 * time.Second

// capture is one attempt to copy volumes into the trash.
type capture struct {
	Config
	parts []*part
	pods  []*corev1.Pod
	force bool
	// tooLarge is set if a node has declined because of the size of its volumes.
	tooLarge bool
}

// part is a node's share of a capture.
type part struct {
	node    *corev1.Node
	volumes []*trashv1.CapturedVolume

	// response and err are the result of the last request. Both are nil before the first.
	response *trashv1.CaptureVolumesResponse
	err      error
}

func (c *capture) run(ctx context.Context, moment *trashv1.Moment) *recoveryv1.CaptureResponse {
	// No hook may run, and no pod may be paused, for a moment that a node declines.
	c.each(func(p *part) { c.request(ctx, p, &trashv1.CaptureVolumesRequest{DryRun: true}) })
	if skipped := c.skipped(); skipped != nil {
		return skipped
	}
	together, hookErr := c.copy(ctx, c.pods)
	if hookErr != nil && !c.hasBegun() { // The files are as they would be after a power cut, which is better than no moment.
		together, _ = c.copy(ctx, nil)
	}
	if skipped := c.skipped(); skipped != nil {
		c.each(func(p *part) { c.erase(ctx, p) })
		return skipped
	}
	response := &recoveryv1.CaptureResponse{Moment: moment.GetId(), Revision: moment.GetRevision()}
	for _, p := range c.parts {
		if pause := p.response.GetPause(); pause.AsDuration() >= response.GetPause().AsDuration() {
			response.Pause = pause
		}
	}
	if hookErr != nil {
		response.Warnings = append(response.Warnings, hookErr.Error())
	}
	if len(c.parts) > 1 && (!together || !c.confirmInstant(ctx)) {
		response.Warnings = append(response.Warnings, "the volumes on different nodes may show different instants")
	}
	return response
}

func (c *capture) copy(ctx context.Context, pods []*corev1.Pod) (together bool, hookErr error) {
	r := instant.Request{Pods: pods, Capture: func(ctx context.Context, i int, barrier string) {
		c.request(ctx, c.parts[i], &trashv1.CaptureVolumesRequest{Barrier: barrier})
	}}
	for _, p := range c.parts {
		p.response = nil
		r.Nodes = append(r.Nodes, p.node)
	}
	return instant.Coordinator{Agents: c.Agents, Logger: c.Logger}.Capture(ctx, r)
}

func (c *capture) hasBegun() bool {
	return slices.ContainsFunc(c.parts, func(p *part) bool { return p.response != nil || p.err != nil })
}

func (c *capture) request(ctx context.Context, p *part, r *trashv1.CaptureVolumesRequest) {
	r.Volumes = p.volumes
	r.Force = c.force
	p.err = c.call(p, func(conn *grpc.ClientConn) (err error) {
		p.response, err = trashv1.NewNodeCaptureServiceClient(conn).CaptureVolumes(ctx, r)
		return err
	})
}

// skipped returns nil unless a node has declined or failed.
func (c *capture) skipped() *recoveryv1.CaptureResponse {
	for _, p := range c.parts {
		switch declined := p.response.GetDeclined(); {
		case p.err != nil:
			return skip(recoveryv1.Skip_SKIP_FAILED, p.node.Name, status.Convert(p.err).Message())
		case declined == trashv1.Decline_DECLINE_DISABLED:
			return skip(recoveryv1.Skip_SKIP_DISABLED, p.node.Name, p.response.GetDetail())
		case declined != trashv1.Decline_DECLINE_UNSPECIFIED:
			c.tooLarge = declined == trashv1.Decline_DECLINE_EXPENSIVE || declined == trashv1.Decline_DECLINE_NO_SPACE
			return skip(recoveryv1.Skip_SKIP_FAILED, p.node.Name, p.response.GetDetail())
		}
	}
	return nil
}

// erase deletes a node's entries of an incomplete moment. Moment.claims reveals the entries that stay.
func (c *capture) erase(ctx context.Context, p *part) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	for _, id := range p.response.GetIds() {
		err := c.call(p, func(conn *grpc.ClientConn) error {
			_, err := trashv1.NewNodeTrashServiceClient(conn).Erase(ctx, &trashv1.EraseRequest{Id: id})
			return err
		})
		if err != nil {
			c.Logger.Warn("deleting a part of an incomplete capture failed", "node", p.node.Name, "id", id, "error", err)
		}
	}
}

// confirmInstant reports whether all nodes have noted that their entries show one instant.
func (c *capture) confirmInstant(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	for _, p := range c.parts {
		err := c.call(p, func(conn *grpc.ClientConn) error {
			_, err := trashv1.NewNodeCaptureServiceClient(conn).ConfirmInstant(ctx, &trashv1.ConfirmInstantRequest{Ids: p.response.GetIds()})
			return err
		})
		if err != nil {
			c.Logger.Warn("confirming the instant of a capture failed", "node", p.node.Name, "error", err)
			return false
		}
	}
	return true
}

func (c *capture) each(do func(*part)) {
	var all sync.WaitGroup
	for _, p := range c.parts {
		all.Go(func() { do(p) })
	}
	all.Wait()
}

func (c *capture) call(p *part, do func(*grpc.ClientConn) error) error {
	conn, err := c.Agents.ConnectNode(p.node)
	if err != nil {
		return err
	}
	defer conn.Close()
	return do(conn)
}
