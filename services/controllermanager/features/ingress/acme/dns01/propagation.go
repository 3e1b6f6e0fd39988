package dns01

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// The interval between checks doubles from minCheckInterval to maxCheckInterval.
	minCheckInterval = 250 * time.Millisecond
	maxCheckInterval = 8 * time.Second
	// maxNameServers limits the name servers of a zone that are checked, and the addresses of each.
	maxNameServers = 8
)

// Await returns once the records have propagated, and the configured delay has passed.
func (c *Config) Await(ctx context.Context, records []Record) error {
	if c.timeout > 0 {
		if err := c.poll(ctx, records); err != nil {
			return err
		}
	}
	if !wait.Sleep(ctx, c.delay) {
		return ctx.Err()
	}
	return nil
}

func (c *Config) poll(ctx context.Context, records []Record) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	servers := map[string][]string{} // by zone
	backoff := wait.Backoff{Initial: minCheckInterval, Max: maxCheckInterval}
	for _, r := range records {
		var last error
		for {
			if _, known := servers[r.Zone]; !known {
				if found, err := c.nameServers(ctx, r.Zone); err == nil {
					servers[r.Zone] = found
				}
			}
			err := c.check(ctx, r, servers)
			if err == nil {
				break
			}
			if deadline, _ := ctx.Deadline(); last == nil || time.Now().Before(deadline) {
				last = err // A check that was cut short does not show the cause.
			}
			if !wait.Sleep(ctx, backoff.Next()) {
				return &Error{
					fmt.Sprintf("TXT record %s did not propagate within %v, so validation was not requested: %v", r.Name, c.timeout, last),
					"Check that the zone is delegated to the DNS provider. With split-horizon DNS, an administrator must set dns-resolvers in SECRET. For a slow provider, raise dns-propagation-timeout.",
				}
			}
		}
	}
	return nil
}

// check returns nil if all name servers that can be reached have the record. Resolvers cache the absence of a
// record, so they are queried only if no name server can be reached.
func (c *Config) check(ctx context.Context, r Record, servers map[string][]string) error {
	responses := make([]*dns.Msg, len(servers[r.Zone]))
	var queries sync.WaitGroup
	for i, server := range servers[r.Zone] {
		queries.Go(func() { responses[i], _ = query(ctx, server, r.Name, dns.TypeTXT, false) })
	}
	queries.Wait()
	var confirmed []string
	for i, server := range servers[r.Zone] {
		if responses[i] == nil || !responses[i].Authoritative {
			continue
		}
		if err := verify(responses[i], r); err != nil {
			return fmt.Errorf("name server %s %w", server, err)
		}
		confirmed = append(confirmed, server)
	}
	if len(confirmed) == 0 {
		response, err := c.resolve(ctx, r.Name, dns.TypeTXT)
		if err != nil {
			return err
		}
		if err := verify(response, r); err != nil {
			return fmt.Errorf("the resolver %w", err)
		}
	}
	servers[r.Zone] = confirmed // The other records need not wait for unreachable servers again.
	return nil
}

// verify completes a sentence about a server if its response lacks the record.
func verify(response *dns.Msg, r Record) error {
	if slices.ContainsFunc(response.Answer, func(rr dns.RR) bool {
		txt, ok := rr.(*dns.TXT)
		return ok && strings.Join(txt.Txt, "") == r.Value
	}) {
		return nil
	}
	if target := aliasTarget(response, r.Name); target != "" {
		return fmt.Errorf("returns a CNAME record to %s, which is followed only if challenge-zones lists the target's zone instead of %s", target, r.Zone)
	}
	return fmt.Errorf("does not return the record in zone %s", r.Zone)
}

// nameServers returns the addresses of the name servers of a zone. A Duck DNS domain has those of its parent.
func (c *Config) nameServers(ctx context.Context, zone string) (addresses []string, err error) {
	hosts, err := c.lookup(ctx, zone, dns.TypeNS)
	if _, parent, _ := strings.Cut(zone, "."); err == nil && len(hosts) == 0 && strings.Contains(parent, ".") {
		hosts, err = c.lookup(ctx, parent, dns.TypeNS)
	}
	for _, host := range hosts {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			ips, _ := c.lookup(ctx, host, kind) // A name server without an address counts as unreachable.
			for _, ip := range ips {
				addresses = append(addresses, net.JoinHostPort(ip, c.nameServerPort))
			}
		}
	}
	return addresses, err
}

// lookup returns the values of a name's NS, A or AAAA records.
func (c *Config) lookup(ctx context.Context, name string, kind uint16) (values []string, err error) {
	response, err := c.resolve(ctx, name, kind)
	if err != nil {
		return nil, err
	}
	for _, rr := range response.Answer {
		if rr.Header().Rrtype == kind && len(values) < maxNameServers {
			values = append(values, normalize(dns.Field(rr, 1)))
		}
	}
	return values, nil
}
