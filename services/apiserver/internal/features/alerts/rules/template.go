package rules

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/template"

	"github.com/musterhq/muster/internal/bounded"
)

const (
	maxInstructions = 500

	variables = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"
)

var templateRules = bounded.TemplateRules{
	Prefix: variables,
	Functions: []string{
		"match", "reReplaceAll", "title", "toUpper", "toLower", "stripPort", "stripDomain", "humanize", "humanize1024",
		"humanizeDuration", "humanizePercentage", "humanizeTimestamp", "now", "parseDuration", "urlQueryEscape",
	},
	InsteadOfLoops: "{{ $labels }} prints all labels",
}

func checkTemplates(what string, texts map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if len(name) > maxName {
			return fmt.Errorf("%s %.60q: the name exceeds the limit of %d bytes", what, name, maxName)
		}
		if err := templateRules.Check(texts[name]); err != nil {
			return fmt.Errorf("%s %q: %w", what, name, err)
		}
	}
	return nil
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
	result := func(text string, err error) (string, error) { return text, cmp.Or(err, ctx.Err()) }
	compile := func(pattern string) (*regexp.Regexp, error) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return bounded.Regexp(pattern, maxInstructions)
	}
	return map[string]any{
		"urlQueryEscape": func(text string) (string, error) { return result(bounded.TemplateResult(url.QueryEscape(text))) },
		"printf": func(format string, arguments ...any) (string, error) {
			return result(bounded.Printf(format, arguments...))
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
			return result(bounded.TemplateResult(compiled.ReplaceAllString(text, replacement)))
		},
	}
}
