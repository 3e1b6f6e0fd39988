package corefile

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/musterhq/muster/internal/bounded"
)

// Rewrite resolves another name instead of the queried one. The answer carries the queried name.
type Rewrite struct {
	matchType string
	from, to  string
	pattern   *regexp.Regexp
}

// readRewrite parses "rewrite name suffix .old.example .new.example", on one line or as a block.
func (z *Zone) readRewrite(args []string, d directive) error {
	if len(args) > 0 && args[0] == "stop" { // Only the first matching rule applies anyway.
		args = args[1:]
	}
	if d.isBlock {
		if len(args) > 0 || len(d.block) == 0 {
			return errors.New("a rewrite block must start with: rewrite stop {")
		}
		for _, line := range d.block {
			args = append(args, line.words...)
		}
	}
	if len(args) == 3 {
		args = []string{args[0], "exact", args[1], args[2]}
	}
	if len(args) < 4 || args[0] != "name" {
		return errors.New("only names can be rewritten, such as: rewrite name exact old.example.com new.example.com")
	}
	if err := checkAnswers(args[4:]); err != nil {
		return err
	}
	r, err := newRewrite(args[1], args[2], args[3])
	if err == nil {
		z.Rewrites = append(z.Rewrites, r)
	}
	return err
}

// checkAnswers validates "answer auto" and "answer name FROM TO". Their purpose is to restore the queried
// name, which resolvers require, and the server always does that.
func checkAnswers(args []string) error {
	for len(args) > 0 {
		if args[0] == "answer" {
			args = args[1:]
		}
		switch {
		case len(args) > 0 && args[0] == "auto":
			args = args[1:]
		case len(args) > 2 && args[0] == "name":
			if err := bounded.CheckRegexp(args[1], maxInstructions); err != nil {
				return err
			}
			args = args[3:]
		default:
			return fmt.Errorf("answer %s is not supported by this version of Muster; supported forms: answer auto, answer name FROM TO", strings.Join(args, " "))
		}
	}
	return nil
}

func newRewrite(matchType, from, to string) (r Rewrite, err error) {
	r = Rewrite{matchType: matchType, from: strings.ToLower(from), to: strings.ToLower(to)}
	switch matchType {
	case "exact":
		if r.from, err = canonical(from); err == nil {
			r.to, err = canonical(to)
		}
	case "prefix", "substring", "suffix": // CoreDNS matches whole labels, except for the first label of a suffix.
		r.from, r.to = strings.TrimSuffix(r.from, ".")+".", strings.TrimSuffix(r.to, ".")+"."
	case "regex":
		if r.pattern, err = bounded.Regexp(from, maxInstructions); err != nil {
			return r, err
		}
		for _, group := range groups.FindAllStringSubmatch(to, -1) {
			if n, err := strconv.Atoi(group[1]); err != nil || n > r.pattern.NumSubexp() {
				return r, fmt.Errorf("%s has no group %s", from, group[0])
			}
		}
	default:
		err = fmt.Errorf("rewrite name %s is not supported by this version of Muster; supported match types: exact, prefix, substring, suffix, regex", matchType)
	}
	return r, err
}

// groups matches references to capture groups, such as {1}.
var groups = regexp.MustCompile(`\{(\d+)\}`)

// Apply returns the rewritten name if the rule matches.
func (r Rewrite) Apply(name string) (string, bool) {
	out := ""
	switch r.matchType {
	case "exact":
		if name != r.from {
			return "", false
		}
		return r.to, true
	case "suffix":
		rest, ok := strings.CutSuffix(name, r.from)
		if !ok {
			return "", false
		}
		out = rest + r.to
	case "prefix":
		rest, ok := strings.CutPrefix(name, r.from)
		if !ok {
			return "", false
		}
		out = r.to + rest
	case "substring":
		if !strings.Contains(name, r.from) {
			return "", false
		}
		out = strings.ReplaceAll(name, r.from, r.to)
	case "regex":
		found := r.pattern.FindStringSubmatch(name)
		if found == nil {
			return "", false
		}
		out = groups.ReplaceAllStringFunc(r.to, func(group string) string {
			n, _ := strconv.Atoi(group[1 : len(group)-1]) // validated by newRewrite
			return found[n]
		})
	}
	out, err := canonical(out)
	return out, err == nil
}

// Rewrite returns the name to resolve, and whether a rule matched.
func (z *Zone) Rewrite(name string) (string, bool) {
	for _, r := range z.Rewrites {
		if other, ok := r.Apply(name); ok {
			return other, true
		}
	}
	return name, false
}
