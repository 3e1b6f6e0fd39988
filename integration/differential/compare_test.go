//go:build long

package differential_test

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// difference is one way in which Muster's response differs from that of Kubernetes.
type difference struct {
	// kind is "rejected" or "accepted" for what only Muster does so, "status" for another status
	// code or reason, "value", "warning", "header", "error" for the keys of a Status, or "review" for what a webhook receives.
	kind string
	// field is a path without list indexes. For a rejection, it is one that the error names,
	// or "code" if the error names none. It is "code" for a status and "Warning" for a warning.
	field     string
	want, got any
}

func (d difference) String() string {
	return fmt.Sprintf("%s %s\n\tKubernetes: %.300s\n\tMuster:     %.300s", d.kind, d.field, encode(d.want), encode(d.got))
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

// compare returns nothing if status code, reason, headers, object, warnings and admission reviews are the same.
// It does not compare the texts of errors.
func compare(want, got response) []difference {
	var found []difference
	if want.code != got.code || (!want.ok() && text(want.body, "reason") != text(got.body, "reason")) {
		kind, failure := "status", response{}
		switch {
		case want.ok() && !got.ok():
			kind, failure = "rejected", got
		case got.ok() && !want.ok():
			kind, failure = "accepted", want
		}
		for _, cause := range list(failure.body, "details", "causes") {
			if field := listIndex.ReplaceAllString(text(cause, "field"), ""); field != "" {
				found = append(found, difference{kind, field, want.String(), got.String()})
			}
		}
		if found == nil {
			found = []difference{{kind, "code", want.String(), got.String()}}
		}
		return found
	}
	found = as("header", withoutAdditions(diff("", want.headers, got.headers)))
	if !want.ok() {
		return append(found, as("error", withoutAdditions(diff("", keysOf(want.body), keysOf(got.body))))...)
	}
	found = append(found, as("review", diff("", normalize("", want.reviews), normalize("", got.reviews)))...)
	if !slices.Equal(want.warnings, got.warnings) {
		found = append(found, difference{"warning", "Warning", want.warnings, got.warnings})
	}
	return append(found, diff("", normalize("", want.body), normalize("", got.body))...)
}

func as(kind string, found []difference) []difference {
	for i := range found {
		found[i].kind = kind
	}
	return found
}

const missing = "MISSING"

// withoutAdditions drops the keys that only Muster sends.
func withoutAdditions(found []difference) []difference {
	return slices.DeleteFunc(found, func(d difference) bool { return d.want == missing })
}

// member distinguishes a missing key from null, as a program that indexes a dictionary does.
func member(o object, key string) any {
	if value, ok := o[key]; ok {
		return value
	}
	return missing
}

func diff(path string, want, got any) []difference {
	var found []difference
	switch w := want.(type) {
	case object:
		if g, ok := got.(object); ok {
			keys := slices.AppendSeq(slices.Collect(maps.Keys(w)), maps.Keys(g))
			slices.Sort(keys)
			for _, key := range slices.Compact(keys) {
				found = append(found, diff(path+"."+key, member(w, key), member(g, key))...)
			}
			return found
		}
	case []any:
		if g, ok := got.([]any); ok && len(w) == len(g) {
			for i := range w {
				found = append(found, diff(path, w[i], g[i])...)
			}
			return found
		}
	}
	if reflect.DeepEqual(want, got) {
		return nil
	}
	return []difference{{"value", cmp.Or(strings.TrimPrefix(path, "."), "body"), want, got}}
}

// generated lists the fields whose values differ between any two clusters. Only their presence is compared.
var generated = []string{"uid", "resourceVersion", "continue", "token", "nodePort", "healthCheckNodePort"}

// masks replace the same kind of values inside strings.
var masks = []struct {
	pattern *regexp.Regexp
	mask    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`), "TIME"},
	{regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`), "UID"},
	{regexp.MustCompile(`\b10\.(9[6-9]|10\d|11[01])\.\d+\.\d+`), "CLUSTER-IP"},
	{regexp.MustCompile(`\b[bcdfghjklmnpqrstvwxz24-9]{6,10}\b`), "HASH"},
	{regexp.MustCompile(`-[bcdfghjklmnpqrstvwxz24-9]{5}\b`), "-SUFFIX"},
	{regexp.MustCompile(`\bfake-node-\d`), "NODE"},
	// Kubernetes keeps a Deployment's first Progressing condition if the new pods exist before it has counted them as missing.
	{regexp.MustCompile(`^(NewReplicaSetCreated|ReplicaSetUpdated|Created new replica set ".*"|ReplicaSet ".*" is progressing\.)$`), "PROGRESSING"},
}

// cellMask matches the ages and node ports in a table.
var cellMask = regexp.MustCompile(`^(\d+[smhdy])+$|\b3[0-2]\d{3}/`)

// normalize removes what differs between any two clusters from the value of a field.
func normalize(field string, v any) any {
	if slices.Contains(generated, field) && v != "" {
		return "SET"
	}
	switch v := v.(type) {
	case object:
		out := object{}
		for key, value := range v {
			out[mask(key)] = normalize(key, value)
		}
		if out["managedFields"] == nil { // It has only controllers.
			delete(out, "managedFields")
		}
		return out
	case []any:
		return normalizeList(field, v)
	case string:
		if field == "cells" {
			v = cellMask.ReplaceAllString(v, "CELL")
		}
		return mask(v)
	}
	return v
}

// normalizeList turns lists whose order means nothing into objects.
func normalizeList(field string, items []any) any {
	keyed, ordered := object{}, []any{}
	for _, item := range items {
		switch field {
		case "managedFields":
			// Controllers have other names in Muster, and write at any time.
			if name := text(item, "manager"); strings.HasPrefix(name, manager) {
				keyed[name+"/"+text(item, "operation")+"/"+text(item, "subresource")] = normalize("", at(item, "fieldsV1"))
			}
		case "conditions":
			keyed[text(item, "type")] = normalize("", item)
		default:
			ordered = append(ordered, normalize(field, item))
		}
	}
	switch {
	case len(keyed) > 0:
		return keyed
	case field == "managedFields":
		return nil
	}
	return ordered
}

func mask(s string) string {
	for _, m := range masks {
		s = m.pattern.ReplaceAllString(s, m.mask)
	}
	return s
}
