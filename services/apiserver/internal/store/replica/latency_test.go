package replica_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// distantConn delays each write.
type distantConn struct {
	net.Conn
	delay *atomic.Int64
}

func (c distantConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(c.delay.Load()))
	return c.Conn.Write(p)
}

// The round-trip time exceeds the leader lease of a LAN, so this test fails if hashicorp/raft ignores the lease
// that is set by reflection.
func TestTimeoutsFollowTheRoundTripTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		c.network.delay.Store(int64(300 * time.Millisecond))
		time.Sleep(30 * time.Second)
		leader := c.leader(c.members...)
		term := leader.Term()
		time.Sleep(20 * time.Second)
		if !leader.IsLeader() || leader.Term() != term {
			t.Fatalf("leads: %v; the term changed from %d to %d", leader.IsLeader(), term, leader.Term())
		}

		c.network.delay.Store(0)
		time.Sleep(6 * time.Second)
		c.network.setCut(leader.id, true)
		defer c.network.setCut(leader.id, false)
		start := time.Now()
		c.leader(c.without(leader)...)
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("failover on a LAN took %v", took)
		}
	})
}

func TestASoleMemberExtendsItsLeaseUntilOthersJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		first := c.members[0]
		time.Sleep(10 * time.Second)
		if lease := first.Lease(); lease < time.Second {
			t.Errorf("the lease of a sole member is %v", lease)
		}
		c.start(1, false)
		c.start(2, false)
		c.join()
		time.Sleep(10 * time.Second)
		c.network.setCut(first.id, true)
		defer c.network.setCut(first.id, false)
		time.Sleep(300 * time.Millisecond)
		if first.IsLeader() {
			t.Error("a leader without a quorum did not step down")
		}
	})
}
