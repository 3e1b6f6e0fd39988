// Package sleep is the network side of sleeping pods. It detects that a pod has no inbound TCP connections, and holds
// new connections while the pod's containers are stopped. DESIGN.md explains the rules.
package sleep

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"time"

	"github.com/google/nftables"

	"github.com/musterhq/muster/internal/linux/netnamespace"
)

// Trap watches one pod's network namespace. Its methods must not be called concurrently.
type Trap struct {
	netns string
	wake  func()

	since time.Time // The start of the idle time; zero before the first check.
	syns  uint64    // The kernel's count of SYNs at the last check.
	busy  bool      // A connection may have been open at the last check.

	// These are set while this process has armed the trap.
	owner *nftables.Conn // The kernel deletes trapTable when this socket closes.
	log   *synLog
	ports portSet // The ports that listened before the pod slept.
	all   portSet // The same with the ports on loopback addresses, unless the trap was adopted.
	// served is when the ports of the held SYNs were first seen to listen.
	served time.Time
}

// otherPortsWait is how long held SYNs wait for the pod's other ports. A proxy may need its backend, and a client its second
// port, but a port that was opened on demand never returns.
const otherPortsWait = 10 * time.Second

// New returns the Trap for the network namespace at a path, without changing the namespace. After each Arm or Adopt,
// the first SYN calls wake from another goroutine. wake must not block. Close must follow.
func New(netns string, wake func()) *Trap { return &Trap{netns: netns, wake: wake} }

// IdleSince returns the time since which the pod has had no inbound TCP connection, or now if it has one. The result
// is never too early, and at most two calls late. The first call installs the counter and returns now.
func (t *Trap) IdleSince(now time.Time) (time.Time, error) {
	wasBusy := t.busy
	err := t.do("check idleness", func(conn *nftables.Conn) error {
		changed, err := t.count(conn)
		if err != nil || changed {
			t.busy = true
			return err
		}
		if t.busy { // Otherwise nothing was open and nothing has arrived, so the costly listing is unnecessary.
			_, t.busy, err = readSockets(conn)
		}
		return err
	})
	t.busy = t.busy || err != nil
	if wasBusy || t.busy {
		t.since = now
	}
	return t.since, err
}

// count reports whether a SYN may have arrived since the last call.
func (t *Trap) count(conn *nftables.Conn) (changed bool, err error) {
	syns, found, err := readCounter(conn)
	if err == nil && !found {
		err = installCounter(conn)
	}
	changed = !found || syns != t.syns || t.since.IsZero()
	t.syns = syns
	return changed, err
}

// Arm starts to hold new connections, and then verifies that no connection is open or has arrived since the last
// IdleSince. If Arm returns true, the containers can be stopped. Otherwise the trap is released again.
func (t *Trap) Arm() (bool, error) {
	if t.owner != nil {
		return true, nil
	}
	idle := false
	err := t.do("arm trap", func(conn *nftables.Conn) error {
		if err := t.hold(); err != nil {
			return err
		}
		awaitPackets()
		changed, err := t.count(conn)
		if err != nil || changed {
			return err
		}
		sockets, open, err := readSockets(conn)
		if err != nil || open {
			return err
		}
		t.ports, t.all, idle = listeners(sockets), allListeners(sockets), true
		return installFallback(conn, t.ports)
	})
	if err != nil || !idle {
		return false, errors.Join(err, t.Release())
	}
	return true, nil
}

// Adopt arms the trap whether or not the pod is idle. It is for a pod that was asleep when the agent started.
func (t *Trap) Adopt() error {
	if t.owner != nil {
		return nil
	}
	err := t.do("adopt trap", func(conn *nftables.Conn) (err error) {
		if t.ports, err = readFallback(conn); err != nil {
			return err
		}
		t.all = t.ports
		if err := installFallback(conn, t.ports); err != nil {
			return err
		}
		return t.hold()
	})
	if err != nil {
		t.Close()
	}
	return err
}

// hold installs the trap. The log comes first, so that it misses no SYN.
func (t *Trap) hold() (err error) {
	if t.log, err = openLog(t.wake); err != nil {
		return err
	}
	t.owner, err = installTrap()
	return err
}

// Armed reports whether this agent or a previous agent has armed the trap, and has not released it.
func (t *Trap) Armed() (armed bool, err error) {
	err = t.do("read trap", func(conn *nftables.Conn) (err error) {
		armed, err = exists(conn, fallbackTable)
		return err
	})
	return armed || t.owner != nil, err
}

// Listening reports whether the pod listens on the ports of the held SYNs. It ignores ports that did not listen before
// the pod slept, so that a port scan cannot delay other clients. If no SYN remains, all former ports must listen.
// Otherwise Listening waits up to otherPortsWait for the other former ports.
func (t *Trap) Listening() (bool, error) {
	var now, all portSet
	err := netnamespace.Do(t.netns, func() error {
		sockets, err := listSockets()
		now, all = listeners(sockets), allListeners(sockets)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("list listening ports in %s: %w", t.netns, err)
	}
	held := portSet{}
	if t.log != nil {
		held = t.log.ports()
	}
	if !serves(now, held, t.ports) {
		return false, nil
	}
	if t.served.IsZero() {
		t.served = time.Now()
	}
	return all.covers(t.all) || time.Since(t.served) >= otherPortsWait, nil
}

func serves(now, held, before portSet) bool {
	if len(before) > 0 {
		maps.DeleteFunc(held, func(port uint16, _ bool) bool { return !before[port] })
	}
	if len(held) == 0 {
		return now.covers(before)
	}
	for port := range held {
		if !now[port] {
			return false
		}
	}
	return true
}

// Release removes the trap, even a previous agent's, delivers the held SYNs, and restarts the idle time. It succeeds
// if there is no trap or no namespace. After an error, clients connect when they retransmit their SYNs.
func (t *Trap) Release() error {
	defer t.Close()
	t.since = time.Time{}
	return ignoreMissing(t.do("release trap", func(conn *nftables.Conn) error {
		if t.owner != nil {
			conn = t.owner
			conn.DelTable(table(trapTable))
		}
		deleteTable(conn, fallbackTable)
		if err := conn.Flush(); err != nil || t.log == nil {
			return err
		}
		// Most SYNs need not wait for the few that are still on their way to the log.
		err := inject(t.log.take())
		awaitPackets()
		t.log.drain()
		return errors.Join(err, inject(t.log.take()))
	}))
}

// Remove releases the trap and deletes the counter, which leaves nothing in the namespace.
func (t *Trap) Remove() error {
	return errors.Join(t.Release(), ignoreMissing(t.do("remove counter", func(conn *nftables.Conn) error {
		deleteTable(conn, counterTable)
		return conn.Flush()
	})))
}

// Close closes the sockets, which keep the namespace alive, and discards the held SYNs. It leaves the namespace as a
// killed agent would. The Trap can be used again.
func (t *Trap) Close() {
	if t.owner != nil {
		_ = t.owner.CloseLasting()
	}
	if t.log != nil {
		t.log.close()
	}
	t.owner, t.log, t.ports, t.all, t.served = nil, nil, nil, nil, time.Time{}
}

// do calls f in the namespace, with a temporary connection to nftables.
func (t *Trap) do(operation string, f func(*nftables.Conn) error) error {
	err := netnamespace.Do(t.netns, func() error {
		conn, err := nftables.New(nftables.AsLasting())
		if err != nil {
			return err
		}
		return errors.Join(f(conn), conn.CloseLasting())
	})
	if err != nil {
		return fmt.Errorf("%s in %s: %w", operation, t.netns, err)
	}
	return nil
}

// ignoreMissing ignores a missing namespace, but not ENOENT from netlink.
func ignoreMissing(err error) error {
	if path := (*fs.PathError)(nil); errors.As(err, &path) && errors.Is(path, fs.ErrNotExist) {
		return nil
	}
	return err
}
