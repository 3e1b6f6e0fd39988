package corefile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/internal/bounded"
)

// maxRecord bounds the text of a record that a template produces.
const maxRecord = 4 << 10

// Template answers queries with records generated from the name.
type Template struct {
	domains []string
	qtype   uint16 // dns.TypeANY for all
	// patterns restrict the names within the domains; empty means all names.
	patterns []*regexp.Regexp
	through  bool
	answer   []*template.Template
	ns       []*template.Template
	rcode    int
}

// data is a template's input. It omits the client, because answers are cached for all clients.
type data struct {
	Zone, Name, Class, Type string
	Match                   []string
	Group                   map[string]string
}

// readTemplate parses "template IN A example.com {" and its block.
func (z *Zone) readTemplate(args []string, d directive) error {
	if len(args) < 2 || (args[0] != "IN" && args[0] != "ANY") || !d.isBlock {
		return errors.New("template takes a class, a type and a block that defines the answer, such as: template IN A example.com {")
	}
	t := Template{qtype: dns.StringToType[args[1]]}
	if t.qtype == dns.TypeNone {
		return fmt.Errorf("%s is not a record type, such as A or ANY", args[1])
	}
	for _, arg := range args[2:] {
		name, err := canonical(arg)
		if err != nil {
			return err
		}
		t.domains = append(t.domains, name)
	}
	for _, line := range d.block {
		if err := t.readLine(line.words); err != nil {
			return lineError{err, line.line}
		}
	}
	if len(t.domains) == 0 {
		t.domains = []string{z.Name}
		if z.Name == "." && len(t.patterns) > 0 && !t.through {
			return errors.New("template needs fallthrough here, or names that do not match would not resolve")
		}
	}
	if err := t.try(); err != nil {
		return err
	}
	z.Templates = append(z.Templates, t)
	return nil
}

func (t *Template) readLine(words []string) error {
	args := words[1:]
	switch words[0] {
	case "fallthrough":
		if len(args) > 0 {
			return errors.New("fallthrough with a list of zones is not supported by this version of Muster")
		}
		t.through = true
		return nil
	case "rcode":
		code, ok := dns.StringToRcode[strings.Join(args, " ")]
		if !ok || code > 0xf {
			return errors.New("rcode takes a response code, such as NXDOMAIN")
		}
		t.rcode = code
		return nil
	case "match", "answer", "authority":
		if len(args) == 0 {
			return fmt.Errorf("%s needs an argument", words[0])
		}
	default:
		return fmt.Errorf("%s is not supported by this version of Muster; supported options: match, answer, authority, rcode, fallthrough", words[0])
	}
	for _, arg := range args {
		if words[0] == "match" {
			pattern, err := bounded.Regexp(arg, maxInstructions)
			if err != nil {
				return err
			}
			t.patterns = append(t.patterns, pattern)
			continue
		}
		made, err := bounded.Template(words[0], arg, template.FuncMap{"parseInt": strconv.ParseUint})
		if err != nil {
			return err
		}
		if words[0] == "answer" {
			t.answer = append(t.answer, made)
		} else {
			t.ns = append(t.ns, made)
		}
	}
	return nil
}

// try renders the records for a sample name, to catch mistakes before the first query. The captured groups
// are not known yet, so records that use them are allowed to be invalid.
func (t *Template) try() error {
	all := t.patterns
	if len(all) == 0 {
		all = []*regexp.Regexp{everything}
	}
	for _, pattern := range all {
		found := slices.Repeat([]string{"1"}, pattern.NumSubexp()+1)
		d := t.data(t.domains[0], "name."+strings.TrimPrefix(t.domains[0], "."), t.qtype, pattern, found)
		for _, made := range slices.Concat(t.answer, t.ns) {
			text, err := record(made, d)
			if err != nil {
				return err
			}
			if rr, err := dns.NewRR(text); (err != nil || rr == nil) && !ofQuestion.MatchString(made.Root.String()) {
				return fmt.Errorf("%q is not a valid record, such as: {{ .Name }} 60 IN A 10.0.0.7", text)
			}
		}
	}
	return nil
}

var (
	everything = regexp.MustCompile(".*")
	// ofQuestion matches templates whose records depend on more than the queried name.
	ofQuestion = regexp.MustCompile(`\.(Match|Group|Type)\b`)
)

// Answer returns the template's reply. ok is false if the query falls through, and a nil reply means
// SERVFAIL.
func (t *Template) Answer(name string, qtype uint16) (reply *dns.Msg, ok bool) {
	i := slices.IndexFunc(t.domains, func(domain string) bool { return within(name, domain) })
	if i < 0 || (t.qtype != dns.TypeANY && t.qtype != qtype) {
		return nil, false
	}
	pattern, found := everything, []string{name}
	if len(t.patterns) > 0 {
		at := slices.IndexFunc(t.patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
		if at < 0 {
			return nil, !t.through
		}
		pattern = t.patterns[at]
		found = pattern.FindStringSubmatch(name)
	}
	d := t.data(t.domains[i], name, qtype, pattern, found)
	answer, err := records(t.answer, d)
	if err != nil {
		return nil, true
	}
	authority, err := records(t.ns, d)
	if err != nil {
		return nil, true
	}
	reply = &dns.Msg{Answer: answer, Ns: authority}
	reply.Rcode = t.rcode
	return reply, true
}

func (t *Template) data(domain, name string, qtype uint16, pattern *regexp.Regexp, found []string) data {
	d := data{Zone: domain, Name: name, Class: "IN", Type: dns.TypeToString[qtype], Match: found, Group: map[string]string{}}
	for i, group := range found {
		d.Group[strconv.Itoa(i)] = group
		if called := pattern.SubexpNames()[i]; called != "" {
			d.Group[called] = group
		}
	}
	return d
}

func records(made []*template.Template, d data) ([]dns.RR, error) {
	var out []dns.RR
	for _, m := range made {
		text, err := record(m, d)
		if err != nil {
			return nil, err
		}
		rr, err := dns.NewRR(text)
		if err != nil || rr == nil {
			return nil, fmt.Errorf("%q is not a valid record", text)
		}
		out = append(out, rr)
	}
	return out, nil
}

func record(made *template.Template, d data) (string, error) {
	out := recordText{}
	if err := made.Execute(&out, d); err != nil {
		return "", err
	}
	return out.String(), nil
}

type recordText struct{ strings.Builder }

func (b *recordText) Write(p []byte) (int, error) {
	if b.Len()+len(p) > maxRecord {
		return 0, fmt.Errorf("a record must not exceed %d bytes", maxRecord)
	}
	return b.Builder.Write(p)
}
