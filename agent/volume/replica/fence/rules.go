package fence

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
)

const (
	tableName = "muster_fence"
	// priority precedes every other table of the pod.
	priority = -450
	// slack is how long adding an element may take.
	slack = 200 * time.Millisecond
	// minTimeout keeps a timeout from being rounded to 0, which never expires.
	minTimeout = 10 * time.Millisecond
	attempts   = 3
	reg        = unix.NFT_REG32_00
)

func table() *nftables.Table {
	return &nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}
}

func leases() *nftables.Set {
	return &nftables.Set{Table: table(), Name: "leases", KeyType: nftables.TypeMark, HasTimeout: true}
}

func verdict(kind expr.VerdictKind) []expr.Any { return []expr.Any{&expr.Verdict{Kind: kind}} }

// limit takes two transactions. The kernel counts a timeout from the moment at which it adds the element, and this
// process may be suspended for any time before that. So the element counts only once a second transaction refers
// to it, after the clock has shown that it expires in time.
func (ns *namespace) limit(until time.Time) error {
	key, err := ns.addLease(until)
	if err != nil {
		return err
	}
	t := ns.conn.AddTable(table())
	lease := ns.conn.AddChain(&nftables.Chain{Table: t, Name: "lease"})
	if !until.IsZero() {
		ns.conn.FlushChain(lease)
	}
	if key != nil {
		constant := []expr.Any{
			&expr.Meta{Key: expr.MetaKeyMARK, Register: reg},
			&expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: 4, Mask: make([]byte, 4), Xor: key},
		}
		acceptWhileLeased := nft.Exprs(constant, nft.Member(reg, leases()), verdict(expr.VerdictAccept))
		ns.conn.AddRule(&nftables.Rule{Table: t, Chain: lease, Exprs: acceptWhileLeased})
	}
	if !ns.hooked {
		ns.hook(t, "prerouting", nftables.ChainHookPrerouting, nft.InNot(reg, "lo"))
		ns.hook(t, "postrouting", nftables.ChainHookPostrouting, nft.OutNot(reg, "lo"))
	}
	ns.hooked = true // An error discards ns.
	return ns.conn.Flush()
}

// addLease adds an element that expires by the deadline, and returns its key, or nil if the deadline has passed.
func (ns *namespace) addLease(until time.Time) ([]byte, error) {
	for range attempts {
		if time.Until(until) < slack+minTimeout {
			return nil, nil
		}
		set := leases()
		key := binary.NativeEndian.AppendUint32(nil, rand.Uint32())
		timeout := max(time.Until(until)-slack, minTimeout)
		ns.conn.AddTable(set.Table)
		if err := ns.conn.AddSet(set, []nftables.SetElement{{Key: key, Timeout: timeout}}); err != nil {
			return nil, err
		}
		if err := ns.conn.Flush(); err != nil {
			return nil, err
		}
		if timeout <= time.Until(until) {
			return key, nil
		}
	}
	return nil, errors.New("the kernel took too long to add the lease")
}

// hook drops the packets that match external, unless the lease chain accepts them.
func (ns *namespace) hook(t *nftables.Table, name string, hook *nftables.ChainHook, external []expr.Any) {
	chain := ns.conn.AddChain(&nftables.Chain{
		Table:    t,
		Name:     name,
		Type:     nftables.ChainTypeFilter,
		Hooknum:  hook,
		Priority: nftables.ChainPriorityRef(priority),
	})
	ns.conn.FlushChain(chain)
	ns.conn.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: nft.Jump("lease")})
	ns.conn.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: nft.Exprs(external, verdict(expr.VerdictDrop))})
}

func (ns *namespace) lift() error {
	t := ns.conn.AddTable(table()) // Deleting a missing table would fail.
	ns.conn.DelTable(t)
	ns.hooked = false
	return ns.conn.Flush()
}
