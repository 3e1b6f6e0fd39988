// Package conformance runs the Kubernetes conformance suite against a cluster, and reports the results and
// the reason for each skipped spec.
package conformance

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

//go:embed skips-plugins.txt
var pluginsTable string

//go:embed skips-stable.txt
var stableTable string

//go:embed skips-networkpolicies.txt
var networkPoliciesTable string

//go:embed skips-network.txt
var networkTable string

//go:embed skips-storage.txt
var storageTable string

//go:embed sample.txt
var sampled string

// Skip leaves out the specs with Part in their name.
type Skip struct {
	Part, Reason string
}

// Skips returns the table of what is left out of a choice.
func (c Choice) Skips() ([]Skip, error) { return ParseSkips(c.skips) }

// Sample returns the specs of the sample, in a table like that of what is left out.
func Sample() ([]Skip, error) { return ParseSkips(sampled) }

// Unknown returns an error if a row of the table matches no spec.
func Unknown(specs []Spec, rows []Skip) error {
	for _, row := range rows {
		if !slices.ContainsFunc(specs, func(s Spec) bool { return strings.Contains(s.Name, row.Part) }) {
			return fmt.Errorf("the suite has no spec %q", row.Part)
		}
	}
	return nil
}

// ParseSkips parses a table of specs. An unindented line is a reason. Each indented line below it is a
// substring of the names of the specs that the reason applies to. Lines that begin with # are comments.
func ParseSkips(table string) ([]Skip, error) {
	var skips []Skip
	reason := ""
	for i, line := range strings.Split(table, "\n") {
		text := strings.TrimSpace(line)
		switch {
		case text == "" || strings.HasPrefix(line, "#"):
		case text == line:
			reason = text
		case reason == "":
			return nil, fmt.Errorf("table of skips, line %d: %q has no reason above it", i+1, text)
		default:
			skips = append(skips, Skip{text, reason})
		}
	}
	return skips, nil
}

// Expression is what ginkgo's -skip and -focus take for these.
func Expression(skips []Skip) string {
	parts := make([]string, len(skips))
	for i, s := range skips {
		parts[i] = regexp.QuoteMeta(s.Part)
	}
	return strings.Join(parts, "|")
}

// reason returns why a spec is left out, and whether it is.
func reason(skips []Skip, name string) (string, bool) {
	for _, s := range skips {
		if strings.Contains(name, s.Part) {
			return s.Reason, true
		}
	}
	return "", false
}
