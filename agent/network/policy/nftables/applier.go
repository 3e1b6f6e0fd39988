// Package nftables enforces NetworkPolicy rules with one nftables table per address family. The chains are
// static: an update writes only the set elements that differ, in one transaction.
package nftables

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// Table is the name of the table of each family.
const Table = "muster-policies"

// Applier owns the "muster-policies" tables in the calling thread's network namespace. They exist only while
// a pod is isolated. Calls of its methods never overlap.
type Applier struct {
	tables []*table
	// numbers are the classes' IDs in the kernel. An ID is never reused.
	numbers map[string]uint32
	last    uint32
}

type table struct {
	family
	*nft.Table
	absent bool
}

// New checks that the kernel has nftables. The ledger is shared within the network namespace.
func New(ledger *nft.Ledger, logger *slog.Logger) (*Applier, error) {
	a := &Applier{numbers: map[string]uint32{}}
	for _, f := range families {
		t, err := nft.NewTableOf(f.table, Table, logger.With("component", "policies"), f.sets()...)
		if err != nil {
			return nil, fmt.Errorf("new policy applier: %w", err)
		}
		t.Share(ledger)
		a.tables = append(a.tables, &table{family: f, Table: t})
	}
	return a, nil
}

// Sync applies the rules atomically: a packet sees either the old or the new rules.
func (a *Applier) Sync(rules networkpolicy.Rules) error {
	numbers := a.number(rules.Classes)
	var errs []error
	for _, t := range a.tables {
		errs = append(errs, t.sync(&rules, numbers))
	}
	return errors.Join(errs...)
}

func (t *table) sync(rules *networkpolicy.Rules, numbers []uint32) error {
	t.absent = !t.isolates(rules)
	if t.absent {
		return t.Delete()
	}
	return t.Apply(nft.Content{Key: rules.DNS.String(), Chains: t.chains(t.Table, rules.DNS), Elements: t.elements(rules, numbers)})
}

// Missing reports whether a table that the rules need is absent or flushed.
func Missing(rules networkpolicy.Rules) bool {
	return slices.ContainsFunc(families, func(f family) bool { return f.isolates(&rules) && !(nft.Family{Table: f.table}).HasRules(Table) })
}

// isolates reports whether the rules isolate a pod of this family.
func (f family) isolates(rules *networkpolicy.Rules) bool {
	for pod := range rules.Pods {
		if pod.BitLen() == f.bits {
			return true
		}
	}
	return false
}

// number assigns each class an ID that is stable for as long as the class exists.
func (a *Applier) number(classes []string) []uint32 {
	out := make([]uint32, len(classes))
	now := make(map[string]uint32, len(classes))
	for i, name := range classes {
		n, ok := a.numbers[name]
		if !ok {
			a.last++
			n = a.last
		}
		out[i], now[name] = n, n
	}
	a.numbers = now
	return out
}

// Cleanup removes everything that Sync created, in this or an earlier process.
func (a *Applier) Cleanup() error {
	var errs []error
	for _, t := range a.tables {
		errs = append(errs, t.Delete())
	}
	return errors.Join(errs...)
}

// Refusal is a recently denied connection.
type Refusal struct {
	From     netip.Addr
	To       netip.AddrPort
	Protocol corev1.Protocol
}

// Refused lists the recently denied connections.
func (a *Applier) Refused() ([]Refusal, error) {
	var out []Refusal
	for _, t := range a.tables {
		if t.absent {
			continue
		}
		keys, err := t.Keys(setRefused)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			if r, ok := t.refusal([]byte(key)); ok {
				out = append(out, r)
			}
		}
	}
	return out, nil
}

func (f family) refusal(key []byte) (r Refusal, ok bool) {
	n := f.bits / 8
	if len(key) != 2*n+8 {
		return r, false
	}
	from, _ := netip.AddrFromSlice(key[:n])
	to, _ := netip.AddrFromSlice(key[n : 2*n])
	for name, number := range protocols {
		if number == key[2*n] {
			return Refusal{from, netip.AddrPortFrom(to, binary.BigEndian.Uint16(key[2*n+4:])), name}, true
		}
	}
	return r, false
}
