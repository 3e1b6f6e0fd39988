package dns

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// lookupTimeout bounds Ask.
const lookupTimeout = 2 * time.Second

// Ask queries a server for the A and AAAA records of a fully qualified name. If alias is set, it queries only
// the CNAME, and does not resolve its target.
func Ask(ctx context.Context, server netip.Addr, name string, alias bool) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	types := []uint16{dns.TypeA, dns.TypeAAAA}
	if alias {
		types = []uint16{dns.TypeCNAME}
	}
	var out []string
	var last outcome
	for _, t := range types {
		last = queryUpstream(ctx, netip.AddrPortFrom(server, 53), question{name: dns.Fqdn(name), qtype: t}, false)
		if last.reply == nil {
			return nil, fmt.Errorf("no response from %s: %w", server, last.err)
		}
		for _, rr := range last.reply.Answer {
			switch rr := rr.(type) {
			case *dns.A:
				out = append(out, rr.A.String())
			case *dns.AAAA:
				out = append(out, rr.AAAA.String())
			case *dns.CNAME:
				out = append(out, rr.Target)
			}
		}
	}
	if len(out) > 0 {
		slices.Sort(out)
		return slices.Compact(out), nil
	}
	if last.err == nil {
		last.err = fmt.Errorf("%s has no address (%s)", name, dns.RcodeToString[last.reply.Rcode])
	}
	return nil, last.err
}
