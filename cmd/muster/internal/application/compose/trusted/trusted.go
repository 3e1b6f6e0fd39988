// Package trusted finds the settings that recognize proxies or clients by addresses which they have in Docker, but not in a
// cluster. It knows no file format: a setting is a line with a known word, and the list items below that line.
package trusted

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Network describes the addresses of a service's peers.
type Network struct {
	// Peers are the CIDRs that the peers' connections come from.
	Peers []netip.Prefix
	// Subnets are those that the Compose file declares.
	Subnets []netip.Prefix
	// Names are the names of the services whose connections come from other addresses than their names have.
	Names []string
}

// Mismatch is a setting that does not match all peers. It has no other text of the setting, which may contain secrets.
type Mismatch struct {
	// Either Range or Name is the entry that was meant to match.
	Range netip.Prefix
	Name  string
	// Missing are the Peers that the setting lacks.
	Missing []netip.Prefix
}

// The words of settings, in lower case and without separators. Only the settings for proxies take names: in the others, a
// name is usually that of a Host header.
var (
	proxyWords = strings.Fields(`realipfrom remoteipinternalproxy remoteiptrustedproxy trustedprox trustprox proxytrust
		knownproxies internalproxies forwardedallow trusteddownstream`)
	clientWords = strings.Fields(`trust proxies proxyip proxyaddr realip allow whitelist requireip remoteip clientip sourcerange
		mynetworks knownnetworks relaynetworks accesscontrol internalips ignoreip`)
)

var (
	separators = strings.NewReplacer("_", "", "-", "", ".", "", " ", "", "\t", "")
	// ignored matches comments, URLs, and the parts of lines that deny.
	ignored = regexp.MustCompile(`(^|\s)(#|//).*|^(;|/?\*\s).*|\w+://\S*|(?i:\bdeny\b|untrust|disallow).*|.*\sreject$`)
	// routes matches WireGuard's AllowedIPs, which are destinations.
	routes = regexp.MustCompile(`^(AllowedIPs|(SERVER_)?ALLOWEDIPS|(WG|WIREGUARD|INIT)_ALLOWED_IPS)`)
	// positional matches the lines of pg_hba.conf, and the ACLs of HAProxy and Squid.
	positional = regexp.MustCompile(`^\s*(host(no)?(ssl|gssenc)?\s+\S+\s+\S+\s|acl\s+\S+\s+src\s)`)
	// listItem matches a line that has at most one value, in YAML, JSON, TOML, PHP or XML.
	listItem = regexp.MustCompile(`^\s*(- |\d+ *=>|array *\(|<string>)?[\s"']*([\w:][\w.:/-]*\w|\*)?[\s"',;]*(</string>)?$`)
	// blockEnd ends the scope of a setting, such as a location of nginx or a Directory of Apache.
	blockEnd = regexp.MustCompile(`(?m)^\s*(}|</(Location|Directory|VirtualHost))`)
	entry    = regexp.MustCompile(`[\w*][\w./-]*`)
)

// Find returns the mismatches in the text of a file, of a variable as NAME=VALUE, or of a command with an argument on each line.
func (n Network) Find(text string) (found []Mismatch) {
	for _, block := range blockEnd.Split(text, -1) {
		found = append(found, n.findInBlock(block)...)
	}
	return found
}

func (n Network) findInBlock(text string) (found []Mismatch) {
	entries := map[string][]string{}
	var words []string
	var word string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if word == "" && wordOf(line) == "" { // Most lines need no replacement.
			continue
		}
		line = ignored.ReplaceAllString(line, "")
		if next := wordOf(line); next != "" || word == "" || !listItem.MatchString(line) {
			word = next
		}
		if word == "" {
			continue
		}
		if !slices.Contains(words, word) {
			words = append(words, word)
		}
		entries[word] = append(entries[word], entriesOf(line)...)
	}
	for _, word := range words {
		if m, ok := n.check(entries[word], slices.Contains(proxyWords, word)); ok {
			found = append(found, m)
		}
	}
	return found
}

// wordOf returns the word of the setting that begins on a line, or "".
func wordOf(line string) string {
	const maxLine = 1000 // A longer line is data, or minified code.
	if len(line) > maxLine || routes.MatchString(line) {
		return ""
	}
	if positional.MatchString(line) {
		return "positional"
	}
	plain := separators.Replace(strings.ToLower(line))
	has := func(word string) bool { return strings.Contains(plain, word) }
	for _, words := range [][]string{proxyWords, clientWords} {
		if i := slices.IndexFunc(words, has); i >= 0 {
			return words[i]
		}
	}
	return ""
}

// entriesOf returns a line's words and addresses. The first fields of a positional line are names.
func entriesOf(line string) []string {
	return entry.FindAllString(positional.ReplaceAllString(line, ""), -1)
}

// check returns the mismatch of one setting's entries.
func (n Network) check(entries []string, takesNames bool) (m Mismatch, ok bool) {
	m.Missing = slices.Clone(n.Peers)
	for _, text := range entries {
		cidr := rangeOf(text)
		m.Missing = slices.DeleteFunc(m.Missing, func(peers netip.Prefix) bool { return covers(cidr, peers) })
		switch {
		case ok:
		case takesNames && slices.Contains(n.Names, text):
			m.Name, ok = text, true
		case n.isDockers(cidr), slices.Contains(n.Peers, cidr):
			m.Range, ok = cidr, true
		}
	}
	return m, ok && len(m.Missing) > 0
}

// rangeOf returns the zero Prefix for an entry that is not an IPv4 range. Docker's networks have no other ranges by default.
func rangeOf(text string) netip.Prefix {
	switch text {
	case "*", "all":
		text = "0.0.0.0/0"
	case "private_ranges", "uniquelocal": // The words of Caddy and Express. Clusters are usually in this part.
		text = "10.0.0.0/8"
	case "172.16.0.0": // A mask follows.
		text += "/12"
	}
	if !strings.Contains(text, "/") {
		text += "/32"
	}
	cidr, _ := netip.ParsePrefix(text)
	return cidr
}

func covers(outer, inner netip.Prefix) bool {
	return outer.Bits() == 0 || (outer.Overlaps(inner) && outer.Bits() <= inner.Bits())
}

// isDockers reports whether a range has addresses of Docker's networks. Those are 172.17.0.0/16 and its successors, of which
// the last is more often the network of an AWS VPC.
func (n Network) isDockers(cidr netip.Prefix) bool {
	for second := byte(17); second < 31; second++ {
		if cidr.Overlaps(netip.PrefixFrom(netip.AddrFrom4([4]byte{172, second}), 16)) {
			return true
		}
	}
	return slices.ContainsFunc(n.Subnets, cidr.Overlaps)
}
