package network

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard/paths"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// savedNetwork is the checkpoint's part of the built-in pod network.
type savedNetwork struct {
	podnetwork.State
	// Links are those of the WireGuard nodes.
	Links map[string]nodelink.Link
}

// keptNetwork holds the state of the built-in pod network.
type keptNetwork struct {
	// previous is from the checkpoint, and stopResumed ends its repairs. Both may be nil.
	previous    *savedNetwork
	stopResumed func()
	// current is set once this process has synced the peers, and links just before.
	current atomic.Pointer[podnetwork.Network]
	links   atomic.Pointer[map[string]nodelink.Link]
}

func (k *keptNetwork) saved() *savedNetwork {
	net := k.current.Load()
	if net == nil {
		return k.previous
	}
	s := &savedNetwork{State: net.State()}
	if links := k.links.Load(); links != nil {
		s.Links = *links
	}
	return s
}

// resumeNetwork repairs the previous process's pod network until stopResumed is called.
func (r *repairer) resumeNetwork(key func() wgtypes.Key) error {
	k := &r.network
	net, err := podnetwork.New(r.cfg.podNetwork(k.previous.PodCIDR, k.previous.Second, r.ledger, key))
	if err != nil {
		return err
	}
	repairs := r.kernel.Subscribe("pod network", net.Affected)
	if net.Resume(k.previous.State) {
		repairs.Trigger()
	}
	stopped, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	k.stopResumed = func() { stop(); <-done }
	r.spawn(func(ctx context.Context) {
		defer close(done)
		defer context.AfterFunc(ctx, stop)()
		var endpoints *paths.Manager
		var group sync.WaitGroup
		repairs.Run(stopped, func() error {
			err := net.Repair(stopped)
			if endpoints == nil && net.WireGuard() != nil { // A new interface has no endpoints.
				endpoints = r.cfg.newPaths(net, nil)
				group.Go(func() { _ = endpoints.Run(stopped) }) // It fails only to register metrics.
			}
			if endpoints != nil {
				endpoints.SetNodes(k.previous.Links)
			}
			return err
		})
		group.Wait()
		_ = net.Close() // It only closes sockets.
	})
	return nil
}
