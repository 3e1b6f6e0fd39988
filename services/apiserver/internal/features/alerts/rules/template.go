package rules

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"text/template/parse"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/template"

	"github.com/musterhq/muster/internal/model/logquery"
)

// Tenants write templates, and text/template cannot be canceled. Templates therefore have no loops, and no function
// returns more than maxTemplate bytes.
const (
	maxTemplate     = 4 << 10
	maxInstructions = 500

	variables = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"
	functions = "and or not eq ne lt le gt ge index len slice printf match reReplaceAll title toUpper toLower stripPort stripDomain " +
		"humanize humanize1024 humanizeDuration humanizePercentage humanizeTimestamp now parseDuration urlQueryEscape"
)

var (
	errTooLong = fmt.Errorf("a text exceeds the limit of %d KiB", maxTemplate>>10)
	// wideVerb matches a verb of printf with a large or variable width or precision.
	wideVerb = regexp.MustCompile(`%[-+# .\d\[\]]*(\*|\d{3})`)
)

func checkTemplates(what string, texts map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if len(name) > maxName {
			return fmt.Errorf("%s %.60q: the name exceeds the limit of %d bytes", what, name, maxName)
		}
		if err := checkTemplate(texts[name]); err != nil {
			return fmt.Errorf("%s %q: %w", what, name, err)
		}
	}
	return nil
}

func checkTemplate(text string) error {
	if len(text) > maxTemplate {
		return errTooLong
	}
	tree, defined := parse.New("text"), map[string]*parse.Tree{}
	tree.Mode = parse.SkipFuncCheck
	if _, err := tree.Parse(variables+text, "", "", defined); err != nil {
		return err
	}
	if len(defined) > 1 {
		return errors.New("define and block are not supported")
	}
	return checkNodes(tree.Root)
}

func checkNodes[N parse.Node](nodes ...N) (err error) {
	for i := 0; i < len(nodes) && err == nil; i++ {
		switch n := parse.Node(nodes[i]).(type) {
		case *parse.ListNode:
			if n != nil {
				err = checkNodes(n.Nodes...)
			}
		case *parse.ActionNode:
			err = checkNodes(n.Pipe)
		case *parse.PipeNode:
			err = checkNodes(n.Cmds...)
		case *parse.CommandNode:
			err = checkNodes(n.Args...)
		case *parse.ChainNode:
			err = checkNodes(n.Node)
		case *parse.IfNode:
			err = checkNodes[parse.Node](n.Pipe, n.List, n.ElseList)
		case *parse.WithNode:
			err = checkNodes[parse.Node](n.Pipe, n.List, n.ElseList)
		case *parse.RangeNode, *parse.TemplateNode:
			err = errors.New("range and template are not supported; {{ $labels }} prints all labels")
		case *parse.IdentifierNode:
			if !slices.Contains(strings.Fields(functions), n.Ident) {
				err = fmt.Errorf("the function %.40q is not supported; the functions are: %s", n.Ident, functions)
			}
		}
	}
	return err
}

// expand fills in a template. As in Prometheus, an error becomes the text, because the alert matters more.
func expand(ctx context.Context, text string, sample promql.Sample, at time.Time) string {
	if !strings.Contains(text, "{{") {
		return text
	}
	data := template.AlertTemplateData(sample.Metric.Map(), nil, "", sample)
	expander := template.NewTemplateExpander(ctx, variables+text, "text", data, model.TimeFromUnixNano(at.UnixNano()), nil, nil, nil)
	expander.Funcs(boundedFunctions(ctx))
	result, err := expander.Expand()
	if err != nil {
		return fmt.Sprintf("<error expanding template: %v>", err)
	}
	return result
}

// boundedFunctions replaces the functions whose results can be much longer than their arguments.
func boundedFunctions(ctx context.Context) map[string]any {
	bounded := func(text string) (string, error) {
		if len(text) > maxTemplate {
			return "", errTooLong
		}
		return text, ctx.Err()
	}
	compile := func(pattern string) (*regexp.Regexp, error) {
		if parsed, err := syntax.Parse(pattern, syntax.Perl); err == nil && logquery.Instructions(parsed) > maxInstructions {
			return nil, fmt.Errorf("a regular expression exceeds the limit of %d instructions", maxInstructions)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return regexp.Compile(pattern)
	}
	return map[string]any{
		"urlQueryEscape": func(text string) (string, error) { return bounded(url.QueryEscape(text)) },
		"printf": func(format string, arguments ...any) (string, error) {
			if wideVerb.MatchString(format) || strings.Count(format, "%") > 32 {
				return "", errors.New("printf exceeds the limit of 32 verbs, or of 99 for a width")
			}
			return bounded(fmt.Sprintf(format, arguments...))
		},
		"match": func(pattern, text string) (bool, error) {
			compiled, err := compile(pattern)
			return err == nil && compiled.MatchString(text), err
		},
		"reReplaceAll": func(pattern, replacement, text string) (string, error) {
			compiled, err := compile(pattern)
			if err != nil {
				return "", err
			}
			if len(text) > maxText || len(replacement) > maxText { // Finding all matches can take quadratic time.
				return "", fmt.Errorf("reReplaceAll exceeds the limit of %d KiB for a text", maxText>>10)
			}
			return bounded(compiled.ReplaceAllString(text, replacement))
		},
	}
}
