package switchover_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/switchover"
)

func TestPeerIsVerifiedOnlyAfterAProbeAndAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isOpen, hasSession, greeted atomic.Bool
		v := switchover.New(switchover.Config{
			Probe: func(context.Context, switchover.Peer) error {
				if !isOpen.Load() {
					return errors.New("no response")
				}
				return nil
			},
			Greet: func(wgtypes.Key) (bool, error) {
				greeted.Store(true)
				return hasSession.Load(), nil
			},
			Changed: func() {},
		}, []string{"earlier"})
		want := func(situation string, verified bool, blocked int) {
			t.Helper()
			synctest.Sleep(time.Minute)
			if v.Verified("new") != verified || len(v.Blocked()) != blocked {
				t.Errorf("%s: verified: %t, blocked: %v", situation, v.Verified("new"), v.Blocked())
			}
		}
		peers := []switchover.Peer{{Node: "earlier"}, {Node: "new"}}
		v.SetPeers(t.Context(), peers)
		want("behind a firewall", false, 1)
		if greeted.Load() || !v.Verified("earlier") {
			t.Errorf("greeted a blocked peer: %t; the earlier peer is verified: %t", greeted.Load(), v.Verified("earlier"))
		}
		isOpen.Store(true)
		want("without a session", false, 1)
		hasSession.Store(true)
		want("with a session", true, 0)

		isOpen.Store(false)
		v.SetPeers(t.Context(), nil)
		v.SetPeers(t.Context(), peers[1:])
		want("after the node has rejoined", false, 1)
		v.SetPeers(t.Context(), nil)
		want("after the node has left", false, 0)
		v.Wait()
	})
}
