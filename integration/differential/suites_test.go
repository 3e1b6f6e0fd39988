//go:build long

package differential_test

import (
	"cmp"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/integration/framework/harness"
)

const dryRun = "?dryRun=All"

// seed is an object of testdata/seeds.yaml.
type seed struct {
	object
	collection string
}

func (s seed) path() string { return s.collection + "/" + text(s.object, "metadata", "name") }

// seeds returns the seeds. The clusters know the kind of the custom resource among them.
func (p *pair) seeds() []seed {
	for _, definition := range readObjects(p.t, "testdata/definition.yaml") {
		p.ensure(p.collection(definition, ""), definition)
		p.clusters[0].await(p.t, "/openapi/v3/apis/example.com/v1")
	}
	p.ensureNamespace("seeds")
	p.ensureNamespace("limited")
	var all []seed
	for _, obj := range readObjects(p.t, "testdata/seeds.yaml") {
		all = append(all, seed{obj, p.collection(obj, cmp.Or(text(obj, "metadata", "namespace"), "seeds"))})
	}
	return all
}

// storedSeeds creates the seeds, and waits until their controllers are idle.
func (p *pair) storedSeeds() []seed {
	all := p.seeds()
	for _, s := range all {
		p.ensure(s.collection, s.object)
	}
	if !p.settle(func() (versions string, ready bool) {
		for _, s := range all {
			for _, c := range p.clusters {
				versions += text(c.get(s.path()).body, "metadata", "resourceVersion") + " "
			}
		}
		return versions, true
	}) {
		p.t.Fatal("the seeds keep changing")
	}
	return all
}

// manifests applies the repository's manifests, and what Helm charts render from empty values.
func manifests(p *pair) {
	for _, pattern := range []string{
		"integration/differential/testdata/charts.yaml", "deploy/examples/*.yaml", "deploy/examples/*/*.yaml", "deploy/monitoring/*.yaml",
		"integration/thirdparty/databases/testdata/*.yaml", "integration/thirdparty/operators/*/testdata/*.yaml",
	} {
		files, err := filepath.Glob(filepath.Join(harness.Root(), pattern))
		must(p.t, err)
		for _, file := range files {
			for _, obj := range readObjects(p.t, file) {
				namespace := cmp.Or(text(obj, "metadata", "namespace"), "default")
				if s := (seed{obj, p.collection(obj, namespace)}); s.collection != "" {
					p.ensureNamespace(namespace)
					p.send(title(obj)+" of "+filepath.Base(file), request{"APPLY", s.path() + dryRun + "&fieldValidation=Strict&fieldManager=" + manager, obj}, whole)
				}
			}
		}
	}
}

// create posts each seed with one of its values changed.
func create(p *pair) {
	for _, s := range p.seeds() {
		p.post(s, mutations(s.object, nil))
	}
}

// fields posts each seed with one more field set.
func fields(p *pair) {
	for _, s := range p.seeds() {
		p.post(s, p.unsetFields(s.object, false))
	}
}

func (p *pair) post(s seed, all []mutation) {
	for _, m := range all {
		p.send(fmt.Sprintf("%s create %s", title(s.object), m), request{http.MethodPost, s.collection + dryRun, m.apply(s.object)}, whole)
	}
}

// update makes the changes of create to the stored seeds, and sets each field of their status.
func update(p *pair) {
	for _, s := range p.storedSeeds() {
		for _, m := range mutations(s.object, nil) {
			if !slices.Contains([]string{"/metadata", "/metadata/name"}, m.pointer()) {
				p.send(fmt.Sprintf("%s update %s", title(s.object), m), request{"JSONPATCH", s.path() + dryRun, m.jsonPatch()}, withoutStatus)
			}
		}
		if !p.clusters[0].get(s.path() + "/status").ok() {
			continue
		}
		for _, m := range p.unsetFields(s.object, true) {
			key := m.path[1].(string)
			p.send(fmt.Sprintf("%s update %s", title(s.object), m), request{"MERGE", s.path() + "/status" + dryRun, m.apply(nil)},
				func(body any) any { return object{"status": object{key: at(body, "status", key)}} })
		}
	}
}

// verbs sends each verb to each seed, and then runs the scripts in testdata/verbs.
func verbs(p *pair) {
	for _, s := range p.storedSeeds() {
		byName := "fieldSelector=metadata.name=" + text(s.object, "metadata", "name")
		renamed, outdated := mutation{[]any{"metadata", "name"}, "absent"}, mutation{[]any{"metadata", "resourceVersion"}, "1"}
		for _, r := range []request{
			{"TABLE", s.path() + "?includeObject=None", nil},
			{"METADATA", s.path(), nil},
			{"PROTOBUF", s.path(), nil},
			{"PROTOBUF", s.collection + "?" + byName, nil},
			{http.MethodGet, s.path(), nil},
			{"MERGE", s.path() + "/status" + dryRun, `{"status": null}`},
			{http.MethodGet, s.path() + "/status", nil},
			{http.MethodGet, s.path() + "/scale", nil},
			{http.MethodGet, s.collection + "/absent", nil},
			{http.MethodGet, s.collection + "?" + byName, nil},
			{http.MethodGet, s.collection + "?fieldSelector=metadata.name=absent", nil},
			{http.MethodGet, s.collection + "?fieldSelector=spec.unknown=a", nil},
			{http.MethodPost, s.collection + dryRun, s.object},
			{http.MethodPut, s.path() + dryRun, s.object},
			{http.MethodPut, s.path() + dryRun + "&fieldManager=outdated", outdated.apply(s.object)},
			{http.MethodPut, s.collection + "/absent" + dryRun, renamed.apply(s.object)},
			{"APPLY", s.path() + dryRun + "&fieldManager=" + manager + "-other", s.object},
			{"STRATEGIC", s.path() + dryRun, `{"metadata": {"annotations": {"added": "a"}}}`},
			{http.MethodDelete, s.path() + dryRun, nil},
			{http.MethodDelete, s.path() + dryRun + "&propagationPolicy=Foreground", nil},
			{http.MethodDelete, s.path() + dryRun + "&propagationPolicy=Orphan", nil},
			{http.MethodDelete, s.collection + dryRun + "&" + byName, nil},
		} {
			p.send(fmt.Sprintf("%s %s %s", title(s.object), r.verb, r.path), r, withoutControllers)
		}
	}
	p.runScripts("verbs", withoutControllers)
}

// withoutControllers is withoutStatus, and reduces a list to the names of its items.
func withoutControllers(body any) any {
	for i, item := range list(body, "items") {
		list(body, "items")[i] = at(item, "metadata", "name")
	}
	if kind := text(body, "kind"); kind == "Scale" || kind == "TokenRequest" || at(body, "metadata", "uid") == nil {
		return body
	}
	return withoutStatus(body)
}

// controllers runs the scripts in testdata/controllers on two simulated nodes.
func controllers(p *pair) {
	for _, c := range p.clusters {
		c.do(request{verb: http.MethodDelete, path: "/api/v1/nodes/worker"}) // It is a seed.
	}
	p.addNodes()
	// Controllers race with the responses to writes. The scripts compare the objects once they have settled.
	p.runScripts("controllers", func(any) any { return nil })
}
