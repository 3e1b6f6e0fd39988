package firewall

import (
	"fmt"
	"hash/crc32"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/ruleset"
)

// nftablesPrefix begins the names of the chains that a plan adds to a table of nftables.
const nftablesPrefix = "muster-allow-"

// nftablesFiles are what nftables.service loads on Debian and on Red Hat.
var nftablesFiles = []string{"/etc/nftables.conf", "/etc/sysconfig/nftables.conf"}

// nftablesMark ends each line that a plan adds to such a file.
const nftablesMark = " # muster firewall"

var (
	nftablesLines = regexp.MustCompile(`(?m)^.*` + nftablesMark + `\n`)
	includeLine   = regexp.MustCompile(`(?m)^\s*include\s+"([^"]+)"`)
)

func (h host) planNFTables(n needs, t ruleset.Table, closed []string, p *Plan) Change {
	table := t.Family + " " + t.Name
	change := Change{Firewall: "nftables table " + table}
	// The file declares the table and the parent again, so that it still loads if the administrator renames them.
	saved := []string{"add table " + table}
	add := func(statement string, present bool) {
		saved = append(saved, statement)
		if !present {
			change.Steps = append(change.Steps, command("nft", statement))
		}
	}
	for _, hook := range closed {
		name, before := nftablesPrefix+hook, len(change.Steps)
		add("add chain "+table+" "+name, t.Has(name))
		for _, r := range n.rulesFor(t, hook) {
			// nft normalizes rules, so a checksum identifies them.
			text := r.nftablesText()
			comment := fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text)))
			present := slices.ContainsFunc(t.Chain(name).Rules, func(r ruleset.Rule) bool { return r.Comment == comment })
			add(fmt.Sprintf("add rule %s %s %s comment %q", table, name, text, comment), present)
		}
		for _, parent := range t.Closed(hook) {
			verb := "add"
			if t.FinalDrop(parent) >= 0 { // A file cannot name a position that stays valid.
				verb = "insert"
				p.note(fmt.Sprintf("Chain %s of table %s ends with a drop or reject rule, so Muster's rules go before all of yours.",
					parent.Name, table))
			}
			saved = append(saved, "add chain "+table+" "+parent.Name)
			add(fmt.Sprintf("%s rule %s %s jump %s", verb, table, parent.Name, name), isReached(t, parent, name))
		}
		change.Forwards = change.Forwards || (hook == ruleset.Forward && len(change.Steps) > before)
	}
	path := h.nftablesFile(t)
	if path == "" {
		change.Unsaved = nftablesFiles[0] + " does not define the table: add the commands to whatever loads it"
		return change
	}
	for i := range saved {
		saved[i] += nftablesMark
	}
	if len(missingLines(h.read(path), saved)) > 0 {
		change.Steps = append(change.Steps, Step{Path: path, Summary: "append Muster's rules, so that they survive a reload and a reboot",
			edit: appendLines(saved...), check: []string{"nft", "--check", "--file"}})
	}
	return change
}

func (r rule) nftablesText() string {
	var words []string
	address := func(field string, p netip.Prefix) {
		if p.Addr().Is4() {
			words = append(words, "ip", field, p.String())
		} else if p.IsValid() {
			words = append(words, "ip6", field, p.String())
		}
	}
	if r.In != "" {
		words = append(words, "iifname", r.In)
	}
	address("saddr", r.Source)
	address("daddr", r.Dest)
	switch r.Match {
	case forward.Established:
		words = append(words, "ct state established,related")
	case forward.DNAT:
		words = append(words, "ct status dnat")
	case forward.Marked:
		words = append(words, fmt.Sprintf("meta mark & %#x != 0", nft.Mark))
	}
	if r.protocol != "" {
		words = append(words, r.protocol, "dport {", strings.Join(r.ports, ", "), "}")
	}
	return strings.Join(append(words, "accept"), " ")
}

// nftablesFile returns the file that loads the table at boot, or "".
func (h host) nftablesFile(t ruleset.Table) string {
	family := t.Family + `\s+`
	if t.Family == ruleset.IPv4 { // the default
		family = "(" + family + ")?"
	}
	definition := regexp.MustCompile(`(?m)^\s*(add\s+)?table\s+` + family + regexp.QuoteMeta(t.Name) + `(\s|\{|$)`)
	for _, path := range nftablesFiles {
		if definition.MatchString(h.withIncludes(path, 0)) {
			return path
		}
	}
	return ""
}

// withIncludes returns the administrator's text of a file and of the files that it includes.
func (h host) withIncludes(path string, depth int) string {
	const maxDepth = 4
	text := nftablesLines.ReplaceAllString(h.read(path), "")
	if depth == maxDepth {
		return text
	}
	for _, include := range includeLine.FindAllStringSubmatch(text, -1) {
		pattern := include[1]
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join("/etc", pattern)
		}
		matches, _ := filepath.Glob(filepath.Join(h.root, pattern))
		for _, match := range matches {
			text += "\n" + h.withIncludes(strings.TrimPrefix(match, h.root), depth+1)
		}
	}
	return text
}

func removeFromNFTables(t ruleset.Table) (steps []Step) {
	for _, c := range t.Chains {
		if strings.HasPrefix(c.Name, nftablesPrefix) {
			steps = append(steps, deleteNFTablesChain(t, c.Name)...)
		}
	}
	return steps
}

func deleteNFTablesChain(t ruleset.Table, name string) (steps []Step) {
	table := t.Family + " " + t.Name
	for _, c := range t.Chains {
		for _, r := range c.Rules {
			if r.Target == name {
				steps = append(steps, command("nft", fmt.Sprintf("delete rule %s %s handle %d", table, c.Name, r.Handle)))
			}
		}
	}
	return append(steps, command("nft", fmt.Sprintf("flush chain %s %s; delete chain %[1]s %[2]s", table, name)))
}

func (h host) stripNFTables() (steps []Step) {
	for _, path := range nftablesFiles {
		steps = append(steps, h.strip(path, nftablesLines)...)
	}
	return steps
}
