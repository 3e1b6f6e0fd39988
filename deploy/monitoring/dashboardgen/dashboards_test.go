package main

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
)

func TestFilesAreCurrent(t *testing.T) {
	for _, d := range dashboards() {
		want, err := d.encode()
		if err != nil || !json.Valid(want) {
			t.Fatalf("%s is not JSON: %v", d.title, err)
		}
		if got, err := os.ReadFile(d.path()); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is out of date (%v): run go generate ./deploy/monitoring/dashboardgen", d.path(), err)
		}
	}
}

// A variable can use only the variables before it, and a panel only the dashboard's.
func TestQueriesParse(t *testing.T) {
	for _, d := range dashboards() {
		defined := []string{"$__rate_interval", "1m", "$1", "1"}
		check := func(expression string) {
			expression = strings.NewReplacer(defined...).Replace(expression)
			if _, err := parser.NewParser(parser.Options{}).ParseExpr(expression); err != nil || strings.Contains(expression, "$") {
				t.Errorf("%s: %s is invalid or has an unknown variable: %v", d.title, expression, err)
			}
		}
		for _, v := range d.variables {
			check(v.series)
			defined = append(defined, "$"+v.label, "x")
		}
		for _, row := range d.rows {
			for _, p := range row {
				for _, q := range p.queries {
					check(q.expression)
				}
			}
		}
	}
}
