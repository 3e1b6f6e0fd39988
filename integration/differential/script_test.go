//go:build long

package differential_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// script runs one file in a dedicated namespace. A line is one of:
//
//	VERB PATH [BODY]    a request; BODY is YAML, or literal text after a single quote
//	observe PATH...     adds lists to what settle compares
//	settle STEP         waits until controllers are idle, and compares the lists and the events
//	hold, release       keep terminating pods, and let them go
//	define NAME TEXT    sets the variable $NAME
//
// An indented line continues the previous one, and <a|b> repeats a line for each alternative.
// $POD is the first running pod; $VERSION and $CONTINUE are from the last list that had them.
type script struct {
	*pair
	name      string
	variables [2]map[string]string // for each cluster
	observed  []string
	hold      bool
}

func (p *pair) runScripts(directory string, v view) {
	files, err := filepath.Glob("testdata/" + directory + "/*.txt")
	must(p.t, err)
	for _, file := range files {
		data, err := os.ReadFile(file)
		must(p.t, err)
		s := &script{pair: p, name: strings.TrimSuffix(filepath.Base(file), ".txt")}
		p.ensureNamespace(s.name)
		for i := range s.variables {
			s.variables[i] = map[string]string{
				"NS": s.name, "CORE": s.core(), "APPS": "/apis/apps/v1/namespaces/" + s.name, "BATCH": "/apis/batch/v1/namespaces/" + s.name,
			}
		}
		for line := range strings.Lines(strings.ReplaceAll(string(data), "\n  ", " ")) {
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' {
				for _, line := range expand(line) {
					s.run(line, v)
				}
			}
		}
		for _, c := range p.clusters { // This frees the nodes.
			c.do(request{verb: http.MethodDelete, path: "/api/v1/namespaces/" + s.name})
			c.do(request{verb: http.MethodDelete, path: s.core() + "/pods?gracePeriodSeconds=0"})
		}
	}
}

func (s *script) core() string { return "/api/v1/namespaces/" + s.name }

var alternatives = regexp.MustCompile(`<([^<>]*\|[^<>]*)>`)

func expand(line string) []string {
	m := alternatives.FindStringSubmatchIndex(line)
	if m == nil {
		return []string{line}
	}
	var lines []string
	for choice := range strings.SplitSeq(line[m[2]:m[3]], "|") {
		lines = append(lines, expand(line[:m[0]]+strings.TrimSpace(choice)+line[m[1]:])...)
	}
	return lines
}

var variable = regexp.MustCompile(`\$[A-Z]+`)

func (s *script) substitute(cluster int, line string) string {
	return variable.ReplaceAllStringFunc(line, func(name string) string {
		if name == "$POD" {
			return s.clusters[cluster].firstPod(s.core())
		}
		return s.variables[cluster][name[1:]]
	})
}

func (s *script) run(line string, v view) {
	switch command, rest, _ := strings.Cut(line, " "); command {
	case "observe":
		s.observed = append(s.observed, strings.Fields(s.substitute(0, rest))...)
	case "settle":
		s.compareSettled(rest)
	case "hold", "release":
		s.hold = command == "hold"
	case "define":
		name, value, _ := strings.Cut(rest, " ")
		for i := range s.variables {
			s.variables[i][name] = s.substitute(i, value)
		}
	default:
		s.compare(s.name+": "+line, s.request(0, line), s.request(1, line), v)
	}
}

func (s *script) request(cluster int, line string) response {
	parts := append(strings.SplitN(s.substitute(cluster, line), " ", 3), "")
	body, literal := strings.CutPrefix(parts[2], "'")
	if !literal && body != "" {
		data, err := yaml.YAMLToJSON([]byte(body))
		must(s.t, err)
		body = string(data)
	}
	r := s.clusters[cluster].do(request{parts[0], parts[1], body})
	if vars := s.variables[cluster]; at(r.body, "items") != nil {
		vars["VERSION"] = text(r.body, "metadata", "resourceVersion")
		vars["CONTINUE"] = cmp.Or(text(r.body, "metadata", "continue"), vars["CONTINUE"])
	}
	return r
}

// compareSettled waits until both clusters are idle and agree apart from exceptions, so that a
// slower controller is no difference. Each group of objects then counts as one request.
func (s *script) compareSettled(step string) {
	var found map[string][]difference
	s.settle(func() (string, bool) {
		want, got := s.snapshot(s.clusters[0]), s.snapshot(s.clusters[1])
		found = map[string][]difference{}
		agree := true
		for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got)) {
			label := fmt.Sprintf("%s: %s: %s", s.name, step, name)
			found[label] = diff("", want[name], got[name])
			_, unlisted := explain(s.exceptions, label, found[label])
			agree = agree && len(unlisted) == 0
		}
		return encode([]object{want, got}), agree
	})
	for _, label := range slices.Sorted(maps.Keys(found)) {
		s.record(label, found[label])
	}
}

// snapshot returns the observed objects, grouped by their normalized names, and the reasons of events.
func (s *script) snapshot(c *cluster) object {
	c.runKubelet(s.core(), s.hold)
	state := object{}
	for _, collection := range s.observed {
		for _, item := range list(c.get(collection).body, "items") {
			delete(members(item, "metadata"), "managedFields")
			item = normalize("", item)
			resource, _, _ := strings.Cut(path.Base(collection), "?")
			name := resource + "/" + text(item, "metadata", "name")
			if resource == "endpointslices" { // Their suffixes have different lengths.
				name = resource + "/" + text(item, "metadata", "labels", "kubernetes.io/service-name")
			}
			state[name] = append(list(state, name), item)
		}
	}
	for _, group := range state {
		slices.SortFunc(list(group), func(a, b any) int { return strings.Compare(identity(a), identity(b)) })
	}
	reasons := object{}
	for _, e := range list(c.get(s.core()+"/events").body, "items") {
		reasons[text(e, "involvedObject", "kind")+"."+text(e, "reason")] = at(e, "type")
	}
	state["events"] = object{"events": reasons}
	return state
}

// identity orders objects whose names are random.
func identity(obj any) string {
	return encode([]any{
		at(obj, "revision"), at(obj, "spec", "template"), at(obj, "spec", "containers"), at(obj, "metadata", "labels"),
		at(obj, "status", "phase"), at(obj, "metadata", "deletionTimestamp"),
	})
}
