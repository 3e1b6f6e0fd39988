// Command dashboardgen writes the Grafana dashboards in deploy/monitoring/grafana/dashboards. Its tests also
// check the alert rules.
package main

//go:generate go run .

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// outputDir is relative to this package.
const outputDir = "../grafana/dashboards"

func main() {
	for _, d := range dashboards() {
		content, err := d.encode()
		if err == nil {
			err = os.WriteFile(d.path(), content, 0o644)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

type dashboard struct {
	title     string
	variables []variable
	// rows have panels of equal width.
	rows [][]panel
}

// variable offers the values that a label has in the selected series.
type variable struct {
	label, series string
	single        bool // exactly one value is selected
}

type panel struct {
	kind, title, description string
	unit                     string
	stacked                  bool
	warning, critical        float64 // a stat's colors change at these values, unless they are 0
	queries                  []query
}

// query is one or more lines in a panel.
type query struct{ legend, expression string }

// boundNames matches the legends of lines that are dashed, and never stacked.
const boundNames = "/^(Request|Capacity)$/"

func stat(title, unit, expression string) panel {
	return panel{kind: "stat", title: title, unit: unit, queries: []query{{"", expression}}}
}

func lines(title, unit string, queries ...query) panel {
	return panel{kind: "timeseries", title: title, unit: unit, queries: queries}
}

func stack(title, unit string, queries ...query) panel {
	p := lines(title, unit, queries...)
	p.stacked = true
	return p
}

func (p panel) thresholds(warning, critical float64) panel {
	p.warning, p.critical = warning, critical
	return p
}

func (p panel) described(description string) panel {
	p.description = description
	return p
}

type object = map[string]any

func dataSource() object { return object{"type": "prometheus", "uid": "${datasource}"} }

func (d dashboard) name() string { return strings.ReplaceAll(strings.ToLower(d.title), " ", "-") }

func (d dashboard) path() string { return filepath.Join(outputDir, d.name()+".json") }

// encode returns the dashboard in Grafana's JSON model, with one panel on each line.
func (d dashboard) encode() ([]byte, error) {
	variables := []object{{"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"}}
	for _, v := range d.variables {
		variables = append(variables, v.model())
	}
	values := []object{{
		"uid": "muster-" + d.name(), "title": "Muster / " + d.title, "tags": []string{"muster"}, "schemaVersion": 39,
		"time": object{"from": "now-6h", "to": "now"}, "refresh": "1m", "graphTooltip": 1, "templating": object{"list": variables},
		"links": []object{{"type": "dashboards", "tags": []string{"muster"}, "keepTime": true}},
	}}
	const gridWidth = 24
	y := 0
	for _, row := range d.rows {
		width, height := gridWidth/len(row), 8
		if row[0].kind == "stat" {
			height = 4
		}
		for i, p := range row {
			model := p.model()
			model["id"], model["gridPos"] = len(values), object{"x": i * width, "y": y, "w": width, "h": height}
			values = append(values, model)
		}
		y += height
	}
	var encoded [][]byte
	for _, value := range values {
		line, err := json.Marshal(value)
		if err != nil {
			return nil, err
		}
		encoded = append(encoded, line)
	}
	return fmt.Appendf(nil, "%s,\"panels\":[\n%s\n]}\n", bytes.TrimSuffix(encoded[0], []byte("}")), bytes.Join(encoded[1:], []byte(",\n"))), nil
}

func (v variable) model() object {
	const onTimeRangeChange, alphabetical = 2, 1
	model := object{
		"name": v.label, "label": strings.ToUpper(v.label[:1]) + v.label[1:], "type": "query", "datasource": dataSource(),
		"query": fmt.Sprintf("label_values(%s, %s)", v.series, v.label), "refresh": onTimeRangeChange, "sort": alphabetical,
	}
	if !v.single {
		model["multi"], model["includeAll"], model["allValue"], model["current"] = true, true, ".*", object{"text": "All", "value": "$__all"}
	}
	return model
}

func (p panel) model() object {
	var targets []object
	for i, q := range p.queries {
		instant := p.kind == "stat"
		targets = append(targets, object{"refId": string(rune('A' + i)), "expr": q.expression, "legendFormat": q.legend, "instant": instant, "range": !instant})
	}
	defaults := object{"unit": p.unit}
	fields := object{"defaults": defaults, "overrides": []object{}}
	model := object{"type": p.kind, "title": p.title, "description": p.description, "datasource": dataSource(), "targets": targets, "fieldConfig": fields}
	if p.kind == "stat" {
		steps := []object{{"color": "text", "value": nil}}
		if p.warning > 0 {
			steps = []object{{"color": "green", "value": nil}, {"color": "orange", "value": p.warning}, {"color": "red", "value": p.critical}}
		}
		defaults["color"], defaults["thresholds"] = object{"mode": "thresholds"}, object{"mode": "absolute", "steps": steps}
		model["options"] = object{"graphMode": "none", "colorMode": "value", "reduceOptions": object{"calcs": []string{"lastNotNull"}}}
		return model
	}
	custom := object{"fillOpacity": 8, "showPoints": "never"}
	if p.stacked {
		custom["fillOpacity"], custom["stacking"] = 40, object{"mode": "normal"}
	}
	defaults["min"], defaults["color"], defaults["custom"] = 0, object{"mode": "palette-classic"}, custom
	fields["overrides"] = []object{{"matcher": object{"id": "byRegexp", "options": boundNames}, "properties": []object{
		{"id": "custom.lineStyle", "value": object{"fill": "dash", "dash": []int{10, 10}}},
		{"id": "custom.fillOpacity", "value": 0},
		{"id": "custom.stacking", "value": object{"mode": "none"}},
	}}}
	// Beyond two days, this makes $__rate_interval cover two of the five-minute samples.
	model["maxDataPoints"] = 280
	model["options"] = object{
		"legend":  object{"showLegend": true, "displayMode": "table", "placement": "bottom", "calcs": []string{"mean", "max", "lastNotNull"}},
		"tooltip": object{"mode": "multi", "sort": "desc"},
	}
	return model
}
