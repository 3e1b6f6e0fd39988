package translate_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// follow tells a translation of the objects with these names.
func (w *world) follow(t *translate.Translation, names ...string) bool {
	changed := map[translate.Key]translate.Object{}
	for _, name := range names {
		kind, rest, _ := strings.Cut(name, " ")
		namespace, own, _ := strings.Cut(rest, "/")
		changed[translate.Key{Kind: kind, Namespace: namespace, Name: own}] = w.objects[name]
	}
	return t.ApplyChanges(changed)
}

// shuffle makes, changes or deletes some object, most often a route, and returns its name.
func (w *world) shuffle(r *rand.Rand) string {
	// Each <a|b> becomes one of its choices.
	choose := func(text string) string {
		for strings.Contains(text, "<") {
			from := strings.LastIndex(text, "<")
			to := from + strings.Index(text[from:], ">")
			choices := strings.Split(text[from+1:to], "|")
			text = text[:from] + choices[r.IntN(len(choices))] + text[to+1:]
		}
		return text
	}
	const (
		parents  = "parentRefs: [{namespace: a, <name: door|name: door|name: door, sectionName: wide|name: back|name: none|kind: ListenerSet, name: set>}<|, {namespace: a, name: door, port: <80|443>}>], "
		hosts    = "hostnames: [<|a.example|a.example, b.example|'*.example'|c.other>], "
		backends = "backendRefs: [{name: <web|web|api>, port: 80<|, namespace: b>}]"
		open     = "allowedRoutes: {namespaces: <{from: All}|{from: Selector, selector: {matchLabels: {team: a}}}>}"
	)
	often := [][2]string{
		{"HTTPRoute <a|b>/r<1|2|3>", "<|metadata: {annotations: {muster.io/certificate: x}}, >spec: {" + parents + hosts + "rules: [{<||sessionPersistence: {}, >matches: [{path: {value: /<|a>}}], " + backends + "}]}"},
		{"GRPCRoute a/r<1|2>", "spec: {" + parents + hosts + "rules: [{" + backends + "}]}"},
		{"TLSRoute <a|b>/r<1|2>", "spec: {" + parents + hosts + "rules: [{" + backends + "}]}"},
		{"TCPRoute a/r<1|2|3>", "spec: {" + parents + "rules: [{" + backends + "}]}"},
		{"Service <a|b>/<web|api>", "spec: {ports: [{name: <http|other>, port: <80|80|81>}]}"},
		{"Namespace /<a|b>", "metadata: {labels: {team: <a|b>}}"},
	}
	seldom := [][2]string{
		{"Gateway a/<door|door|back>", "spec: {gatewayClassName: <muster|muster|muster|other>, allowedListeners: {namespaces: <{from: All}|{from: Selector, selector: {matchLabels: {team: a}}}>}, " +
			"<|addresses: [{value: 10.0.0.1}], >listeners: [{name: all, port: 80, protocol: HTTP, " + open + "}, {name: wide, hostname: '*.example', port: 80, protocol: HTTP}, " +
			"{name: tls, port: 443, protocol: <TLS|HTTPS>, tls: {certificateRefs: [{name: <tls|tls|none>}]}, " + open + "}, {name: tcp, port: 22, protocol: TCP}]}"},
		{"ListenerSet a/set", "spec: {parentRef: {name: door}, listeners: [{name: b, hostname: b.example, port: 80, protocol: HTTP, " + open + "}]}"},
		{"BackendTLSPolicy a/p<1|2>", "spec: {targetRefs: [{group: '', kind: Service, name: web<|, sectionName: http>}], validation: {hostname: <x|z>z, wellKnownCACertificates: System}}"},
		{"ReferenceGrant b/grant", "spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: a}], to: [{group: '', kind: Service}]}"},
		{"GatewayClass /other", "spec: {controllerName: <muster.io/gateway|example.com/other>}"},
	}
	kind := often[r.IntN(len(often))]
	if w.objects["Gateway a/door"] == nil {
		kind = seldom[0]
	} else if r.IntN(8) == 0 {
		kind = seldom[r.IntN(len(seldom))]
	}
	name := choose(kind[0])
	if r.IntN(5) == 0 {
		delete(w.objects, name)
		return name
	}
	w.add(name, choose(kind[1]))
	w.objects[name].SetCreationTimestamp(metav1.Unix(r.Int64N(3), 0))
	return name
}

// flatten puts shards into a map by frontend and name, and takes those out that have gone.
func flatten(into map[string]*ingressconfig.Shard, shards map[string]map[string]*ingressconfig.Shard) map[string]*ingressconfig.Shard {
	for frontend, byName := range shards {
		for name, shard := range byName {
			into[frontend+" "+name] = shard
		}
	}
	maps.DeleteFunc(into, func(_ string, p *ingressconfig.Shard) bool { return p == nil })
	return into
}

func updatesOf(t *translate.Translation) map[string]translate.Object {
	out := map[string]translate.Object{}
	for _, obj := range t.Updates(nil, time.Unix(1, 0)) {
		out[nameOf(obj)] = obj
	}
	return out
}

func TestIncrementalEqualsFullTranslation(t *testing.T) {
	seeds, rounds := randtest.Iterations(2, 8), 250
	var followed int
	for _, seed := range randtest.Seeds(t, seeds) {
		w, r := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		standing, served := w.translate(), map[string]*ingressconfig.Shard{}
		var changed []string
		for round := range rounds {
			for range r.IntN(3) {
				changed = append(changed, w.shuffle(r))
			}
			if w.follow(standing, changed...) {
				followed++
			} else {
				standing, served = w.translate(), map[string]*ingressconfig.Shard{}
			}
			whole, updates := w.translate(), updatesOf(standing)
			for _, pair := range [][2]any{
				{flatten(served, standing.Shards()), flatten(map[string]*ingressconfig.Shard{}, whole.Shards())},
				{updates, updatesOf(whole)}, {warnings(standing), warnings(whole)},
			} {
				if !reflect.DeepEqual(pair[0], pair[1]) {
					t.Fatalf("seed %d, round %d, after %q:\n%+v\nwant\n%+v", seed, round, changed, pair[0], pair[1])
				}
			}
			// Not every round's statuses can be written.
			changed = nil
			if r.IntN(4) > 0 {
				for name, obj := range updates {
					w.objects[name], changed = obj, append(changed, name)
				}
			}
		}
	}
	if followed < seeds*rounds*2/3 {
		t.Errorf("only %d of %d rounds were followed", followed, seeds*rounds)
	}
}

func TestServiceMayGoWhileItIsTranslated(t *testing.T) {
	w := newWorld(t)
	w.gateway("listeners: [" + web + "]")
	w.add("HTTPRoute a/r", "spec: {parentRefs: [{name: door}], rules: [{"+toWeb+"}]}")
	once := func(namespace, name string) *corev1.Service {
		defer delete(w.objects, "Service a/web")
		return finder[*corev1.Service](w, "Service")(namespace, name)
	}
	shards := translate.Translate(translate.Cluster{Objects: slices.Collect(maps.Values(w.objects)), Releases: w.releases, Service: once}).Shards()
	if b := shards[ingressconfig.GatewayFrontend("a", "door")][""].VirtualHosts[0].Routes[0].Backends[0]; b.Service != "web" {
		t.Errorf("the backend is %+v", b)
	}
}

// crowd is a world with so many routes, each with a host of its own; ten share a Service.
func crowd(t testing.TB, routes int) *world {
	w := newWorld(t)
	w.gateway("listeners: [" + web + "]")
	for i := range routes {
		w.add(fmt.Sprint("Service a/s", i/10), "spec: {ports: [{port: 80}]}")
		w.add(fmt.Sprint("HTTPRoute a/r", i), fmt.Sprintf("spec: {parentRefs: [{name: door}], hostnames: [h%d.example], rules: [{backendRefs: [{name: s%d, port: 80}]}]}", i, i/10))
	}
	w.settle()
	return w
}

// round does with a translation what the controller does, and returns the names of the statuses
// that it has written.
func (w *world) round(t *translate.Translation) (written []string) {
	for _, shard := range flatten(map[string]*ingressconfig.Shard{}, t.Shards()) {
		if _, err := shard.Secret("", ""); err != nil {
			w.t.Fatal(err)
		}
	}
	for name, obj := range updatesOf(t) {
		w.objects[name], written = obj, append(written, name)
	}
	t.Warnings()
	return written
}

// changer returns a function that has a route come or go, with the round that its statuses cause.
func (w *world) changer() func() {
	const name = "HTTPRoute a/new"
	t := w.translate()
	w.round(t)
	w.add(name, "spec: {parentRefs: [{name: door}], hostnames: [new.example], rules: [{"+toWeb+"}]}")
	route, there := w.objects[name], false
	return func() {
		w.objects[name], there = route, !there
		if !there {
			delete(w.objects, name)
		}
		for changed := []string{name}; len(changed) > 0; changed = w.round(t) {
			if !w.follow(t, changed...) {
				w.t.Fatal("everything has to be translated for", changed)
			}
		}
	}
}

func TestChangeCostsTheSameAmongManyRoutes(t *testing.T) {
	few, many := testing.AllocsPerRun(20, crowd(t, 5).changer()), testing.AllocsPerRun(20, crowd(t, 500).changer())
	if many > few*2 {
		t.Errorf("%v allocations among 5 routes, and %v among 500", few, many)
	}
}

// BenchmarkChange is what the change of one route costs, and that of anything that has all translated.
func BenchmarkChange(b *testing.B) {
	for _, routes := range []int{50, 5000} {
		w := crowd(b, routes)
		for name, change := range map[string]func(){"route": crowd(b, routes).changer(), "all": func() { w.round(w.translate()) }} {
			b.Run(fmt.Sprint(name, "/", routes), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					change()
				}
			})
		}
	}
}
