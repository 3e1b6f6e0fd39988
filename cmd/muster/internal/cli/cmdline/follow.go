package cmdline

import (
	"context"
	"sync"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

// Follower updates the kubeconfig that a command has used.
type Follower struct {
	ctx   context.Context
	once  sync.Once
	watch *follow.Watch
}

type followerKey struct{}

// WithFollower returns a context for one command. Call the follower's Finish after the command.
func WithFollower(ctx context.Context) (context.Context, *Follower) {
	follower := &Follower{ctx: ctx}
	return context.WithValue(ctx, followerKey{}, follower), follower
}

// Finish updates the kubeconfig. It never fails.
func (f *Follower) Finish(c *cobra.Command) {
	f.once.Do(func() {})
	if f.watch == nil {
		return
	}
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	if c.Name() == cobra.ShellCompRequestCmd { // The shell is waiting.
		cancel()
	}
	f.watch.Finish(ctx, c.ErrOrStderr())
}

// Follow has the kubeconfig updated after the command, and returns nil if it will not be. DialTo calls it.
func (f *AccessFlags) Follow(access kubeconfig.Access) *follow.Watch {
	if f.command == nil || f.command.Context() == nil {
		return nil
	}
	follower, ok := f.command.Context().Value(followerKey{}).(*Follower)
	if !ok {
		return nil
	}
	follower.once.Do(func() { follower.watch = follow.Start(follower.ctx, f.Kubeconfig, access) })
	return follower.watch
}
