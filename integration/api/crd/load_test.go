package crd_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// What the load is made of.
const (
	writerCount = 4
	objectCount = 12 // of each writer
	changeCount = 6  // of each object
)

// site is a cluster with clients of all its servers.
type site struct {
	*testing.T
	*sim.Cluster
	clients []dynamic.Interface
}

func newSite(t *testing.T, c *sim.Cluster) *site {
	out := &site{T: t, Cluster: c}
	for _, server := range c.Servers {
		config := server.REST("10.4.0.1", pki.AdminIdentity())
		config.WarningHandler = rest.NoWarnings{}
		web, err := rest.HTTPClientFor(config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(web.CloseIdleConnections)
		client, err := dynamic.NewForConfigAndClient(config, web)
		if err != nil {
			t.Fatal(err)
		}
		out.clients = append(out.clients, client)
	}
	return out
}

func things(version string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: "example.com", Version: version, Resource: "things"}
}

// try calls f with one client after the other until it returns true.
func (s *site) try(ctx context.Context, f func(dynamic.Interface) bool) {
	for i := 0; ctx.Err() == nil && !f(s.clients[i%len(s.clients)]); i++ {
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// moment is an object at one of its versions; n is -1 where it is deleted.
type moment struct {
	revision string
	n        int64
}

// history has what became of objects, by name.
type history map[string][]moment

func momentOf(obj *unstructured.Unstructured) moment {
	n, _, _ := unstructured.NestedInt64(obj.Object, "spec", "n")
	return moment{obj.GetResourceVersion(), n}
}

// write makes, changes and deletes objects that nobody else writes, in any served version, and
// returns what was acknowledged.
func (s *site) write(ctx context.Context, writer int) history {
	out := history{}
	for i := range objectCount {
		name := fmt.Sprintf("w%d-%d", writer, i)
		for n := range int64(changeCount) {
			if now, ok := s.set(ctx, name, n); ok {
				out[name] = append(out[name], now)
			}
		}
		if i%2 == 0 {
			s.try(ctx, func(c dynamic.Interface) bool {
				err := c.Resource(things("v1")).Delete(ctx, name, metav1.DeleteOptions{})
				return err == nil || apierrors.IsNotFound(err)
			})
			out[name] = append(out[name], moment{n: -1})
		}
	}
	return out
}

// set stores the number n in an object, and returns when it is there.
func (s *site) set(ctx context.Context, name string, n int64) (now moment, ok bool) {
	round := 0
	s.try(ctx, func(c dynamic.Interface) bool {
		version := []string{"v1", "v2"}[(int(n)+round)%2] // The other one may not be served.
		round++
		api := c.Resource(things(version))
		obj, err := api.Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err) && n == 0:
			obj = &unstructured.Unstructured{Object: content{"apiVersion": "example.com/" + version, "kind": "Thing", "metadata": content{"name": name}, "spec": content{"n": n}}}
			obj, err = api.Create(ctx, obj, metav1.CreateOptions{})
		case err != nil:
		case momentOf(obj).n != n: // else an earlier try was carried out
			_ = unstructured.SetNestedField(obj.Object, n, "spec", "n")
			obj, err = api.Update(ctx, obj, metav1.UpdateOptions{})
		}
		if err != nil {
			return false
		}
		s.check(obj, version)
		now, ok = momentOf(obj), true
		return true
	})
	return now, ok
}

// view is what a client knows of one version of the objects, and how it came to.
type view struct {
	history
	// gaps are the revisions between the last event of a watch and the list after it: definitions
	// that change end watches, and what happened just then is told by a list.
	gaps [][2]uint64
}

func (v *view) see(name string, now moment) {
	if all := v.history[name]; (len(all) == 0 && now.n >= 0) || (len(all) > 0 && all[len(all)-1] != now) {
		v.history[name] = append(all, now)
	}
}

// follow lists and watches one version of the objects as informers do, until it sees one with the
// name "end". A watch that breaks off goes on behind its last event, with another server.
func (s *site) follow(ctx context.Context, version string, first int) *view {
	out, since := &view{history: history{}}, ""
	clients := slices.Concat(s.clients[first:], s.clients[:first])
	for i := 0; ctx.Err() == nil && len(out.history["end"]) == 0; i++ {
		api := clients[i%len(clients)].Resource(things(version))
		if since == "" || !s.watch(ctx, api, version, out, &since) {
			since = s.list(ctx, api, version, out, since)
		}
	}
	return out
}

// list brings the view up to date, and returns its revision; what it was where there is no answer.
func (s *site) list(ctx context.Context, api dynamic.ResourceInterface, version string, out *view, since string) string {
	all, err := api.List(ctx, metav1.ListOptions{})
	if err != nil {
		time.Sleep(20 * time.Millisecond) // The version may not be served.
		return since
	}
	there := map[string]bool{}
	for i := range all.Items {
		s.check(&all.Items[i], version)
		there[all.Items[i].GetName()] = true
		out.see(all.Items[i].GetName(), momentOf(&all.Items[i]))
	}
	for name := range out.history {
		if !there[name] {
			out.see(name, moment{n: -1})
		}
	}
	out.gaps = append(out.gaps, [2]uint64{number(since), number(all.GetResourceVersion())})
	return all.GetResourceVersion()
}

// watch adds events to the view until the watch ends. It returns false if a list has to follow.
func (s *site) watch(ctx context.Context, api dynamic.ResourceInterface, version string, out *view, since *string) bool {
	watching, err := api.Watch(ctx, metav1.ListOptions{ResourceVersion: *since})
	if err != nil {
		time.Sleep(20 * time.Millisecond)
		return !apierrors.IsResourceExpired(err) && !apierrors.IsGone(err)
	}
	defer watching.Stop()
	for event := range watching.ResultChan() {
		if event.Type == watch.Error {
			err := apierrors.FromObject(event.Object)
			return !apierrors.IsResourceExpired(err) && !apierrors.IsGone(err)
		}
		obj := event.Object.(*unstructured.Unstructured)
		s.check(obj, version)
		if number(obj.GetResourceVersion()) <= number(*since) {
			s.Errorf("a watch of %s shows %s %s at %s after %s", version, event.Type, obj.GetName(), obj.GetResourceVersion(), *since)
		}
		*since = obj.GetResourceVersion()
		if event.Type == watch.Deleted {
			out.see(obj.GetName(), moment{n: -1})
		} else {
			out.see(obj.GetName(), momentOf(obj))
		}
		if obj.GetName() == "end" {
			break
		}
	}
	return true
}

// check looks whether an object is in the version that was asked for.
func (s *site) check(obj *unstructured.Unstructured, version string) {
	if got := obj.GetAPIVersion(); got != "example.com/"+version {
		s.Errorf("%s of %s is in %s", obj.GetName(), version, got)
	}
}

// compare looks whether a client saw of an object what was acknowledged, but for what a list told.
func (v *view) compare(name string, written []moment) error {
	seen, at := v.history[name], 0
	for _, want := range written {
		if at < len(seen) && seen[at] == want {
			at++
			continue
		}
		if at == 0 && want.n < 0 {
			continue // It came and went between two lists.
		}
		if !slices.ContainsFunc(v.gaps, func(gap [2]uint64) bool { return gap[0] < number(want.revision) && number(want.revision) <= gap[1] }) {
			return fmt.Errorf("saw of %s %v and not %v; acknowledged was %v", name, seen, want, written)
		}
	}
	if at != len(seen) || (at > 0 && seen[at-1] != written[len(written)-1]) {
		return fmt.Errorf("saw of %s %v; acknowledged was %v", name, seen, written)
	}
	return nil
}

func number(revision string) uint64 {
	n, _ := strconv.ParseUint(revision, 10, 64)
	return n
}

// versionsOf returns the versions of a definition by their names.
func versionsOf(def *apiextensionsv1.CustomResourceDefinition, name string) *apiextensionsv1.CustomResourceDefinitionVersion {
	for i := range def.Spec.Versions {
		if def.Spec.Versions[i].Name == name {
			return &def.Spec.Versions[i]
		}
	}
	return nil
}

// changes are made to the definition one after the other, again and again.
var changes = []func(def *apiextensionsv1.CustomResourceDefinition){
	func(def *apiextensionsv1.CustomResourceDefinition) {
		versionsOf(def, "v1").AdditionalPrinterColumns = []apiextensionsv1.CustomResourceColumnDefinition{{Name: "N", Type: "integer", JSONPath: ".spec.n"}}
	},
	func(def *apiextensionsv1.CustomResourceDefinition) { versionsOf(def, "v2").Served = false },
	func(def *apiextensionsv1.CustomResourceDefinition) {
		schema := versionsOf(def, "v1").Schema.OpenAPIV3Schema
		schema.Properties["spec"].Properties["more"] = props{Type: "string", Default: &apiextensionsv1.JSON{Raw: []byte(`"x"`)}}
	},
	func(def *apiextensionsv1.CustomResourceDefinition) { versionsOf(def, "v2").Served = true },
	store("v2"),
	func(def *apiextensionsv1.CustomResourceDefinition) {
		v3 := versionsOf(def, "v1").DeepCopy()
		v3.Name, v3.Storage = "v3", false
		def.Spec.Versions = append(def.Spec.Versions, *v3)
	},
	store("v1"),
	func(def *apiextensionsv1.CustomResourceDefinition) {
		def.Spec.Versions = slices.DeleteFunc(def.Spec.Versions, func(v apiextensionsv1.CustomResourceDefinitionVersion) bool { return v.Name == "v3" })
	},
	func(def *apiextensionsv1.CustomResourceDefinition) {
		delete(versionsOf(def, "v1").Schema.OpenAPIV3Schema.Properties["spec"].Properties, "more")
	},
}

func store(version string) func(def *apiextensionsv1.CustomResourceDefinition) {
	return func(def *apiextensionsv1.CustomResourceDefinition) {
		for i := range def.Spec.Versions {
			def.Spec.Versions[i].Storage = def.Spec.Versions[i].Name == version
		}
	}
}

var customs = apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions")

// redefine changes the definition all the time, and returns how often.
func (s *site) redefine(ctx context.Context) (done int) {
	for ctx.Err() == nil || done%len(changes) != 0 { // Both versions are served in the end.
		change := changes[done%len(changes)]
		s.try(context.WithoutCancel(ctx), func(c dynamic.Interface) bool {
			obj, err := c.Resource(customs).Get(context.WithoutCancel(ctx), "things.example.com", metav1.GetOptions{})
			if err != nil {
				return false
			}
			def := &apiextensionsv1.CustomResourceDefinition{}
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(obj.Object, def); err != nil {
				s.Error(err)
				return true
			}
			change(def)
			if obj.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(def); err != nil {
				s.Error(err)
				return true
			}
			if _, err = c.Resource(customs).Update(context.WithoutCancel(ctx), obj, metav1.UpdateOptions{}); apierrors.IsInvalid(err) {
				s.Errorf("change %d of the definition: %v", done, err)
				return true
			}
			return err == nil
		})
		done++
		time.Sleep(30 * time.Millisecond)
	}
	return done
}

// TestDefinitionChangesUnderLoad has objects written and watched while their definition changes all
// the time and the leader is lost. Whatever was acknowledged is there, and each watch shows every
// change once, in its own version.
func TestDefinitionChangesUnderLoad(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		s := newSite(t, sim.New(t, 3, 0))
		def := definition(&props{Type: "object", Properties: map[string]props{"spec": {Type: "object", Properties: map[string]props{"n": {Type: "integer"}}}}})
		second := def.Spec.Versions[0].DeepCopy()
		second.Name, second.Storage = "v2", false
		def.Spec.Versions = append(def.Spec.Versions, *second)
		obj, err := runtime.DefaultUnstructuredConverter.ToUnstructured(def)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.clients[0].Resource(customs).Create(t.Context(), &unstructured.Unstructured{Object: obj}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		var watchers, writers, definer sync.WaitGroup
		seen, written := make([]*view, 6), make([]history, writerCount)
		for i := range seen {
			watchers.Go(func() { seen[i] = s.follow(ctx, []string{"v1", "v2"}[i%2], i/2) })
		}
		for i := range written {
			writers.Go(func() { written[i] = s.write(ctx, i) })
		}
		changing, enough := context.WithCancel(ctx)
		count := 0
		definer.Go(func() { count = s.redefine(changing) })
		time.Sleep(300 * time.Millisecond)
		leader := s.Leader()
		leader.Kill()
		time.Sleep(time.Second)
		leader.Start()
		writers.Wait()
		enough()
		definer.Wait()
		s.set(ctx, "end", 0)
		watchers.Wait()
		if ctx.Err() != nil {
			t.Fatal("it does not end")
		}
		t.Logf("the definition changed %d times", count)
		for i, got := range seen {
			for _, all := range written {
				for name, want := range all {
					if err := got.compare(name, want); err != nil {
						t.Errorf("client %d %v", i, err)
					}
				}
			}
		}
		for _, all := range written {
			for name, want := range all {
				last := want[len(want)-1]
				obj, err := s.clients[0].Resource(things("v2")).Get(t.Context(), name, metav1.GetOptions{})
				if apierrors.IsNotFound(err) && last.n < 0 {
					continue
				}
				if err != nil || momentOf(obj) != last {
					t.Errorf("%s is %v, %v; acknowledged was %v", name, obj, err, last)
				}
			}
		}
	})
}
