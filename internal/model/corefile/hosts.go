package corefile

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// readHosts parses entries in the format of /etc/hosts.
func (z *Zone) readHosts(args []string, d directive) error {
	if len(args) > 0 || !d.isBlock {
		return errors.New("hosts does not support a file: list the entries in its block")
	}
	if z.Hosts == nil {
		z.Hosts = map[string][]netip.Addr{}
	}
	fallthroughs := false
	for _, line := range d.block {
		if err := z.readHost(line.words, &fallthroughs); err != nil {
			return lineError{err, line.line}
		}
	}
	if !fallthroughs && z.Name == "." {
		return errors.New("hosts needs fallthrough here, or no other names would resolve")
	}
	z.HostsOnly = !fallthroughs
	return nil
}

func (z *Zone) readHost(words []string, fallthroughs *bool) error {
	switch words[0] {
	case "fallthrough":
		if len(words) > 1 {
			return errors.New("fallthrough with a list of zones is not supported by this version of Muster")
		}
		*fallthroughs = true
		return nil
	case "ttl":
		if len(words) == 2 {
			if seconds, err := strconv.ParseUint(words[1], 10, 16); err == nil && seconds > 0 {
				z.HostsTTL = time.Duration(seconds) * time.Second
				return nil
			}
		}
		return errors.New("ttl takes a number of seconds from 1 to 65535")
	}
	addr, err := netip.ParseAddr(words[0])
	if err != nil || addr.Zone() != "" || len(words) < 2 {
		return fmt.Errorf("%s: a hosts entry must be an address followed by names, such as: 10.0.0.7 db.example.com", strings.Join(words, " "))
	}
	for _, word := range words[1:] {
		rest, all := strings.CutPrefix(word, "*.")
		name, err := canonical(rest)
		if err != nil {
			return err
		}
		if all {
			name = "*." + name
		}
		z.Hosts[name] = append(z.Hosts[name], addr.Unmap())
	}
	return nil
}

// HostsOf returns the addresses of a name. An unlisted name matches its domain's wildcard.
func (z *Zone) HostsOf(name string) (addrs []netip.Addr, found bool) {
	addrs, found = z.Hosts[name]
	if found {
		return addrs, true
	}
	_, domain, _ := strings.Cut(name, ".")
	addrs, found = z.Hosts["*."+domain]
	return addrs, found
}
