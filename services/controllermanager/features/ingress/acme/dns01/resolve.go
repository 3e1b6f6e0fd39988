package dns01

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	challengeLabel = "_acme-challenge."
	queryTimeout   = 2 * time.Second
	maxCNAMEs      = 8
	// udpSize avoids fragmentation on all common paths.
	udpSize = 1232

	remedyResolvers = "An administrator can set dns-resolvers in SECRET to resolvers that see the zone as the issuer does."
)

// Locate returns the record that proves control of a host. It follows CNAME records only until it reaches a
// challenge zone. Inside that zone, a CNAME usually comes from a wildcard, which the new record overrides.
func (c *Config) Locate(ctx context.Context, host, value string) (Record, error) {
	first := challengeLabel + host
	name := first
	for range maxCNAMEs {
		if zone := zoneOf(name, c.challengeZones); zone != "" {
			// Duck DNS has no TXT records other than the challenge.
			if c.Exclusive() && !c.SingleValue() && !strings.HasPrefix(name, challengeLabel) {
				return Record{}, &Error{
					fmt.Sprintf("%s is an alias of %s, where %s would remove unrelated TXT records", first, name, c.Provider),
					"Point the CNAME record to a name that begins with _acme-challenge.",
				}
			}
			return Record{Zone: zone, Name: name, Value: value}, nil
		}
		response, err := c.resolve(ctx, name, dns.TypeCNAME)
		if err != nil {
			return Record{}, &Error{fmt.Sprintf("look up the CNAME record of %s: %v", name, err), remedyResolvers}
		}
		name = aliasTarget(response, name)
		if name == "" {
			break
		}
	}
	return Record{}, &Error{
		fmt.Sprintf("%s is not delegated to a challenge zone", first),
		fmt.Sprintf("Create a CNAME record from that name to a name in %s. If the record exists: %s", c.challengeZones[0], remedyResolvers),
	}
}

// aliasTarget returns the target of a name's CNAME record in a response, or "".
func aliasTarget(response *dns.Msg, name string) string {
	for _, rr := range response.Answer {
		if alias, ok := rr.(*dns.CNAME); ok && normalize(alias.Hdr.Name) == name {
			return normalize(alias.Target)
		}
	}
	return ""
}

// resolve returns the response of the first resolver that has one.
func (c *Config) resolve(ctx context.Context, name string, kind uint16) (*dns.Msg, error) {
	resolvers := c.resolvers
	if len(resolvers) == 0 {
		system, err := dns.ClientConfigFromFile("/etc/resolv.conf")
		if err != nil {
			return nil, err
		}
		for _, server := range system.Servers[:min(len(system.Servers), maxResolvers)] {
			resolvers = append(resolvers, net.JoinHostPort(server, system.Port))
		}
	}
	err := errors.New("/etc/resolv.conf lists no name server")
	for _, resolver := range resolvers {
		var response *dns.Msg
		if response, err = query(ctx, resolver, name, kind, true); err == nil {
			return response, nil
		}
	}
	return nil, err
}

// query asks one server over UDP, and then over TCP if the response is lost or truncated. NXDOMAIN is not an error.
func query(ctx context.Context, server, name string, kind uint16, recursive bool) (*dns.Msg, error) {
	request := new(dns.Msg).SetQuestion(name+".", kind).SetEdns0(udpSize, false)
	request.RecursionDesired = recursive
	response, err := exchange(ctx, &dns.Client{Timeout: queryTimeout}, request, server)
	if err != nil || response.Truncated {
		response, err = exchange(ctx, &dns.Client{Net: "tcp", Timeout: queryTimeout}, request, server)
	}
	switch {
	case err != nil:
		return nil, err
	case response.Rcode != dns.RcodeSuccess && response.Rcode != dns.RcodeNameError:
		return nil, fmt.Errorf("%s responded with %s", server, dns.RcodeToString[response.Rcode])
	}
	return response, nil
}
