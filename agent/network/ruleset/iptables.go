package ruleset

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// legacyNames are the files that list the tables of iptables-legacy. Querying an absent table would create it.
var legacyNames = []struct{ family, path string }{
	{IPv4, "/proc/thread-self/net/ip_tables_names"}, {IPv6, "/proc/thread-self/net/ip6_tables_names"},
}

// savedFiles are where Debian, Red Hat and Arch keep the rules that they load at boot.
var savedFiles = map[string][]string{
	IPv4: {"/etc/iptables/rules.v4", "/etc/sysconfig/iptables", "/etc/iptables/iptables.rules"},
	IPv6: {"/etc/iptables/rules.v6", "/etc/sysconfig/ip6tables", "/etc/iptables/ip6tables.rules"},
}

// SavedFiles returns the files from which a distribution may load the iptables rules of a family at boot.
func SavedFiles(family string) []string { return slices.Clone(savedFiles[family]) }

func (t Table) command() string {
	if t.Family == IPv6 {
		return "ip6tables"
	}
	return "iptables"
}

// Program returns the name of the iptables program for the table's family and backend, or "" if none is installed.
func (t Table) Program(ctx context.Context) string {
	backend := "-nft"
	if t.Legacy {
		backend = "-legacy"
	}
	for _, name := range []string{t.command(), t.command() + backend} {
		version, err := exec.CommandContext(ctx, name, "--version").Output()
		if err == nil && strings.Contains(string(version), "nf_tables") != t.Legacy {
			return name
		}
	}
	return ""
}

func readLegacy(ctx context.Context) (tables []Table, err error) {
	for _, legacy := range legacyNames {
		names, _ := os.ReadFile(legacy.path) // The kernel may lack iptables-legacy.
		if !slices.Contains(strings.Fields(string(names)), filterTable) {
			continue
		}
		program := Table{Family: legacy.family, Legacy: true}.Program(ctx)
		if program == "" {
			continue
		}
		text, err := exec.CommandContext(ctx, program+"-save", "-t", filterTable).Output()
		if err != nil {
			return nil, fmt.Errorf("run %s-save: %w", program, err)
		}
		table := Parse(legacy.family, string(text))
		table.Legacy = true
		tables = append(tables, table)
	}
	return tables, nil
}

// word matches an argument in the format of iptables-save.
var word = regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)

// Appended returns the chain to which a line of iptables-save appends a rule, and the rule's arguments.
func Appended(line string) (chain string, args []string) {
	words := word.FindAllString(line, -1)
	if len(words) > 0 && strings.HasPrefix(words[0], "[") { // counters
		words = words[1:]
	}
	if len(words) < 2 || words[0] != "-A" {
		return "", nil
	}
	return words[1], words[2:]
}

// Parse reads the filter table from the output of iptables-save.
func Parse(family, text string) Table {
	table := Table{Family: family, Name: filterTable}
	_, text, _ = strings.Cut("\n"+text, "\n*"+filterTable)
	text, _, _ = strings.Cut(text, "\nCOMMIT")
	rules := map[string][]Rule{}
	for line := range strings.Lines(text) {
		if chain, args := Appended(line); chain != "" {
			rules[chain] = append(rules[chain], parseRule(args))
		} else if f := strings.Fields(line); len(f) >= 2 && strings.HasPrefix(line, ":") {
			c := Chain{Name: f[0][1:]}
			if f[1] != "-" {
				c.Hook, c.Policy = strings.ToLower(c.Name), f[1]
			}
			table.Chains = append(table.Chains, c)
		}
	}
	for i, c := range table.Chains {
		table.Chains[i].Rules = rules[c.Name]
	}
	return table
}

func parseRule(args []string) (r Rule) {
	for not := ""; len(args) >= 2; {
		option, value := args[0], args[1]
		if option == "!" {
			not, args = "!", args[1:]
			continue
		}
		switch option {
		case "-i":
			r.In = not + value
		case "-o":
			r.Out = not + value
		case "-s":
			r.Source = r.parsePrefix(not + value)
		case "-d":
			r.Dest = r.parsePrefix(not + value)
		case "-j", "-g":
			r.Target = value
			return r
		case "-m", "--comment":
		case "-p", "--limit", "--limit-burst", "--state", "--ctstate":
			ordinary := value == "tcp" || value == "udp" || strings.Contains(value, "NEW") || strings.HasPrefix(option, "--limit")
			r.Partial, r.Narrow = r.Partial || ordinary, r.Narrow || !ordinary || not != ""
		default: // Its number of values is unknown.
			r.Narrow, not, args = true, "", args[1:]
			continue
		}
		not, args = "", args[2:]
	}
	return r
}

// parsePrefix makes the rule narrow if the text is neither a CIDR nor an address.
func (r *Rule) parsePrefix(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address, address.BitLen())
	}
	p, err := netip.ParsePrefix(text)
	r.Narrow = r.Narrow || err != nil
	return p
}
