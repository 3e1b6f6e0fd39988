//go:build long

package differential_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/musterhq/muster/internal/testing/poll"
)

// pair runs one suite on Kubernetes, the first cluster, and on Muster.
type pair struct {
	t          *testing.T
	clusters   [2]*cluster
	exceptions []*exception
	tally
}

// view selects the part of a successful response that is compared.
type view func(body any) any

func whole(body any) any { return body }

// withoutStatus is for stored objects, whose status their controllers write at any time.
func withoutStatus(body any) any {
	if _, ok := at(body, "status").(object); ok {
		delete(body.(object), "status")
	}
	return body
}

// send compares the responses to a request. The label identifies it in reports and exceptions.
func (p *pair) send(label string, r request, v view) {
	p.compare(label, p.clusters[0].do(r), p.clusters[1].do(r), v)
}

func (p *pair) compare(label string, want, got response, v view) {
	if want.ok() && got.ok() {
		want.body, got.body = v(want.body), v(got.body)
	}
	p.record(label, compare(want, got))
}

func (p *pair) record(label string, found []difference) {
	p.requests++
	used, unlisted := explain(p.exceptions, label, found)
	for e := range used {
		e.uses++
	}
	switch {
	case len(found) == 0:
		p.same++
	case len(unlisted) == 0:
		p.excepted++
	}
	for _, d := range unlisted {
		p.t.Errorf("%s\n%s", label, d)
	}
}

// prepare gives Kubernetes the default classes of Muster, which change what admission stores.
func (p *pair) prepare() {
	for _, path := range []string{"/apis/storage.k8s.io/v1/storageclasses", "/apis/networking.k8s.io/v1/ingressclasses"} {
		for _, class := range list(p.clusters[1].get(path).body, "items") {
			class.(object)["metadata"] = object{"name": at(class, "metadata", "name"), "annotations": at(class, "metadata", "annotations")}
			p.clusters[0].do(request{http.MethodPost, path, class})
		}
	}
}

// ensure creates an object in both clusters, unless it exists.
func (p *pair) ensure(collection string, obj object) {
	p.t.Helper()
	for _, c := range p.clusters {
		poll.NoError(p.t, func() error { // A new CRD takes a moment to be served.
			if c.get(collection + "/" + text(obj, "metadata", "name")).ok() {
				return nil
			}
			if r := c.do(request{http.MethodPost, collection, obj}); !r.ok() {
				return fmt.Errorf("POST %s%s: %s", c.host, collection, r)
			}
			return nil
		})
	}
}

func (p *pair) ensureNamespace(name string) {
	p.ensure("/api/v1/namespaces", object{"metadata": object{"name": name}})
	p.clusters[0].await(p.t, "/api/v1/namespaces/"+name+"/serviceaccounts/default")
}

func groupPath(apiVersion string) string {
	if strings.Contains(apiVersion, "/") {
		return "/apis/" + apiVersion
	}
	return "/api/" + apiVersion
}

// collection returns the path to which obj is posted, or "" if Kubernetes does not serve its kind.
func (p *pair) collection(obj object, namespace string) string {
	path := groupPath(text(obj, "apiVersion"))
	for _, r := range list(p.clusters[0].get(path).body, "resources") {
		if name := text(r, "name"); at(r, "kind") == obj["kind"] && !strings.Contains(name, "/") {
			if at(r, "namespaced") == true {
				path += "/namespaces/" + namespace
			}
			return path + "/" + name
		}
	}
	return ""
}

// quietPolls is how many polls in a row must see the same state for controllers to count as idle.
const quietPolls = 12

// settle polls until observe reports ready and keeps returning the same state. It returns false on timeout.
func (p *pair) settle(observe func() (state string, ready bool)) bool {
	last, unchanged := "", 0
	return poll.Until(p.t.Context(), func() error {
		state, ready := observe()
		unchanged++
		if state != last || !ready {
			last, unchanged = state, 0
		}
		if unchanged < quietPolls {
			return errors.New("not settled")
		}
		return nil
	}) == nil
}

// readObjects returns the objects of a YAML file.
func readObjects(t *testing.T, name string) []object {
	file, err := os.Open(name)
	must(t, err)
	defer file.Close()
	var all []object
	for decoder := yaml.NewYAMLToJSONDecoder(file); ; {
		var obj object
		err := decoder.Decode(&obj)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatalf("read %s: %v", name, err)
		}
		if text(obj, "kind") != "" && text(obj, "metadata", "name") != "" {
			all = append(all, obj)
		}
	}
}

func title(obj object) string { return text(obj, "kind") + "/" + text(obj, "metadata", "name") }
