// Package rules validates and evaluates alerting rules in Prometheus' format.
package rules

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
)

const (
	// MaxRules limits the rules of one namespace.
	MaxRules = 200
	// MinInterval is the shortest time between two evaluations.
	MinInterval     = 15 * time.Second
	defaultInterval = time.Minute

	maxName = 200 // bytes
	// maxFields limits a rule's labels, and separately its annotations.
	maxFields = 16
)

// Source is the object that holds rules. It is zero for the built-in rules.
type Source struct {
	Resource  string `json:"resource,omitempty"`
	Kind      string `json:"kind,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
}

// Scope returns the namespace to which the rules are confined, or "".
func (s Source) Scope() string {
	if s.Namespace == "kube-system" {
		return ""
	}
	return s.Namespace
}

// Rule is a valid alerting rule, with the settings of its group. It is immutable.
type Rule struct {
	// ID stays the same when the rule's expression, durations or annotations change.
	ID                  string
	Source              Source
	File, Group, Name   string
	Expr                string
	Labels, Annotations map[string]string

	Interval, Offset, For, KeepFiringFor time.Duration
	// Limit is the most results that the rule may have.
	Limit int
	// metrics are the names of the metrics without which the rule cannot fire.
	metrics []string
}

//go:embed builtin.yml
var builtIn string

// BuiltIn returns the rules that every cluster has. The caller must not modify the slice.
var BuiltIn = sync.OnceValue(func() []Rule {
	rules, err := Parse(Source{}, "built-in", builtIn)
	if err != nil {
		panic("the built-in rules are invalid: " + err.Error())
	}
	return rules
})

// Parse returns the rules of a file, or the first reason why the file is invalid.
func Parse(source Source, file, text string) (rules []Rule, err error) {
	groups, err := decode([]byte(text))
	if err != nil {
		return nil, err
	}
	seen := map[string]int{}
	for _, group := range groups {
		for i, spec := range group.Rules {
			r, err := newRule(group, spec)
			if err != nil {
				return nil, fmt.Errorf("group %.60q, rule %d, %.60q: %w", group.Name, i+1, cmp.Or(spec.Alert, spec.Record), err)
			}
			if len(rules) == MaxRules {
				return nil, fmt.Errorf("the file exceeds the limit of %d rules", MaxRules)
			}
			// Several rules often have one name, with different severities.
			id := alert.ID(source.Resource, source.Namespace, source.Name, file, group.Name, r.Name, labels.FromMap(r.Labels).String())
			r.ID, r.Source, r.File = alert.ID(id, strconv.Itoa(seen[id])), source, file
			rules = append(rules, r)
			seen[id]++
		}
	}
	// Prometheus' own checks come last, because the limits above bound their work.
	promql := parser.NewParser(parser.Options{}) //nolint:forbidigo // Every query has passed ParseRule.
	if _, errs := rulefmt.Parse([]byte(text), false, model.LegacyValidation, promql, slog.New(slog.DiscardHandler)); len(errs) > 0 {
		return nil, errs[0]
	}
	return rules, nil
}

func decode(text []byte) ([]rulefmt.RuleGroup, error) {
	decoder, err := bounded.YAMLDecoder(text)
	if err != nil {
		return nil, err
	}
	decoder.KnownFields(true)
	var file rulefmt.RuleGroups
	if err := decoder.Decode(&file); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the file is not in Prometheus' rule format: %w", err)
	}
	for {
		var next any
		if err := decoder.Decode(&next); errors.Is(err, io.EOF) {
			break
		} else if err != nil || next != nil {
			return nil, errors.New("the file has several YAML documents: merge their groups")
		}
	}
	if len(file.Groups) > MaxRules {
		return nil, fmt.Errorf("the file exceeds the limit of %d groups", MaxRules)
	}
	for _, group := range file.Groups {
		if len(group.Name) > maxName || len(group.Labels) > maxFields {
			return nil, fmt.Errorf("group %.60q exceeds the limit of %d bytes for its name, or of %d labels", group.Name, maxName,
				maxFields)
		}
	}
	return file.Groups, nil
}

func newRule(group rulefmt.RuleGroup, spec rulefmt.Rule) (Rule, error) {
	r := Rule{
		Group: group.Name, Name: spec.Alert, Expr: spec.Expr, Labels: map[string]string{}, Annotations: spec.Annotations,
		Interval: cmp.Or(time.Duration(group.Interval), defaultInterval), Limit: cmp.Or(group.Limit, maxResults),
		For: time.Duration(spec.For), KeepFiringFor: time.Duration(spec.KeepFiringFor),
	}
	if group.QueryOffset != nil {
		r.Offset = time.Duration(*group.QueryOffset)
	}
	maps.Copy(r.Labels, group.Labels)
	maps.Copy(r.Labels, spec.Labels)
	switch {
	case spec.Record != "":
		return r, errors.New("recording rules are not supported: put the expression into the alerting rules that use it")
	case r.Name == "" || r.Name != alert.Line(r.Name, maxName):
		return r, fmt.Errorf("the field alert must be a name of at most %d bytes, on one line", maxName)
	case r.Expr == "":
		return r, errors.New("the field expr is missing")
	case r.Interval < MinInterval:
		return r, fmt.Errorf("the group's interval must be at least %s", MinInterval)
	case r.Limit < 0 || r.Limit > maxResults:
		return r, fmt.Errorf("the group's limit must be from 1 to %d", maxResults)
	case len(r.Labels) > maxFields || len(r.Annotations) > maxFields:
		return r, fmt.Errorf("the rule exceeds the limit of %d labels or %d annotations", maxFields, maxFields)
	}
	expr, err := promapi.ParseRule(r.Expr)
	if err != nil {
		return r, fmt.Errorf("expr: %w", err)
	}
	r.metrics = requiredMetrics(expr)
	return r, cmp.Or(checkTemplates("label", r.Labels), checkTemplates("annotation", r.Annotations))
}
