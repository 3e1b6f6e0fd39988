package configstore_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// run runs these until the test ends.
func run(t *testing.T, all ...func(context.Context) error) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, f := range all {
		running.Go(func() {
			if err := f(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	synctest.Wait()
}

// forgetful is a controller that wants no shard, and notes what it is asked.
type forgetful struct {
	*configstore.Store
	also  []controller.Input
	asked chan controller.Request
}

func (forgetful) Name() string                 { return "forgetful" }
func (f forgetful) Inputs() []controller.Input { return append(f.Store.Inputs(), f.also...) }
func (f forgetful) Reconcile(ctx context.Context, key controller.Request) (controller.Result, error) {
	f.asked <- key
	return controller.Result{}, f.Set(ctx, key, nil)
}

func shard(host string) *ingressconfig.Shard {
	return &ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: "f"}, VirtualHosts: []ingressconfig.VirtualHost{{Host: host}}}
}

func hosts(t *testing.T, client *sdk.Client) string {
	synctest.Wait()
	var out []string
	for _, s := range must(sdk.List[*corev1.Secret](t.Context(), client, sdk.ListOptions{Namespace: ingressconfig.Namespace})).Items {
		out = append(out, must(ingressconfig.Read(s)).VirtualHosts[0].Host)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func TestStore(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		ours, theirs := configstore.NewStore(client, caches, "ours"), configstore.NewStore(client, caches, "theirs")
		runner := must(controller.NewRunner(controller.RunnerConfig{Caches: caches, Controllers: []controller.Controller{forgetful{Store: ours, asked: make(chan controller.Request, 9)}}}))
		run(t, caches.Run)
		type named = map[string]*ingressconfig.Shard
		for _, step := range []struct {
			store  *configstore.Store
			key    string
			shards named
			writes int
			want   string
			err    error
		}{
			{ours, "k", named{"*.a": shard("a"), "a": shard("b")}, 1, "a b", nil},
			{ours, "k", named{"*.a": shard("a"), "a": shard("b")}, 0, "a b", nil},
			{theirs, "k", named{"a": shard("t")}, 1, "a b t", nil},
			{ours, "l", named{"a": shard("l")}, 1, "a b l t", nil},
			{ours, "k", named{"a": shard("c")}, 1, "c l t", nil},
			{ours, "k", named{"a": shard(strings.Repeat("x", 1<<20)), "d": shard("d")}, 1, "d l t", configstore.ErrInvalidShard},
			{ours, "k", nil, 1, "l t", nil},
		} {
			before := cluster.Calls("Transact")
			err := step.store.Set(t.Context(), controller.Request{Namespace: "n", Name: step.key}, step.shards)
			if got, writes := hosts(t, client), cluster.Calls("Transact")-before; got != step.want || writes != step.writes || !errors.Is(err, step.err) {
				t.Fatalf("%.20q after %d writes, want %q after %d; %v", got, writes, step.want, step.writes, err)
			}
		}
		must(sdk.Get[*corev1.Namespace](t.Context(), client, "", ingressconfig.Namespace))
		run(t, runner.Run)
		if got := hosts(t, client); got != "t" {
			t.Errorf("a controller that starts leaves %q", got)
		}
	})
}

func TestFrontends(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		frontends, asked := configstore.NewFrontends(caches), make(chan controller.Request, 9)
		runner := must(controller.NewRunner(controller.RunnerConfig{Caches: caches, Controllers: []controller.Controller{forgetful{
			configstore.NewStore(client, caches, "ours"), frontends.Inputs(func(f string) []controller.Request { return []controller.Request{{Name: f}} }), asked,
		}}}))
		run(t, caches.Run, runner.Run)
		after := func(reason string, addresses int, ready bool) {
			t.Helper()
			synctest.Wait()
			if s := frontends.Status("f"); s.Reason != reason || len(s.Addresses) != addresses || s.Ready != ready || len(asked) == 0 {
				t.Fatalf("%+v, woken %d times", s, len(asked))
			}
			for len(asked) > 0 {
				<-asked
			}
		}
		s := must(sdk.Create(t.Context(), client, &corev1.Service{Namespace: ingressconfig.Namespace, Name: "f"}))
		after(configstore.ReasonPending, 0, false)
		s.Status.LoadBalancer.Ingress, s.Status.Conditions = []corev1.LoadBalancerIngress{{IP: "10.0.0.1"}}, []metav1.Condition{{Type: lbpool.Served, Reason: lbpool.NoEndpoints}}
		s = must(sdk.UpdateStatus(t.Context(), client, s))
		after(configstore.ReasonPending, 1, false)
		s.Status.Conditions[0].Reason = "PortInUse"
		must(sdk.UpdateStatus(t.Context(), client, s))
		after("PortInUse", 1, false)
		must(sdk.Create(t.Context(), client, &discoveryv1.EndpointSlice{
			Namespace: ingressconfig.Namespace, Name: "f-1", Labels: map[string]string{discoveryv1.LabelServiceName: "f"}, Endpoints: []discoveryv1.Endpoint{{}},
		}))
		after("PortInUse", 1, true)
		must(sdk.Create(t.Context(), client, &corev1.ConfigMap{Namespace: ingressconfig.Namespace, Name: configstore.FrontendsConfigMap, Data: map[string]string{configstore.RejectedPrefix + "f": "no"}}))
		after(configstore.ReasonRefused, 1, true)
	})
}

func TestSecretsCostNothingUntilAskedFor(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		secrets := configstore.NewSecrets(client, nil)
		run(t, secrets.Run)
		s := must(sdk.Create(t.Context(), client, &corev1.Secret{Namespace: "n", Name: "s", Data: map[string][]byte{"k": []byte("1")}}))
		if n := cluster.Calls("Watch"); n != 0 {
			t.Errorf("%d watches", n)
		}
		is := func(want string, reads int) {
			t.Helper()
			synctest.Wait()
			got := "none"
			if s := must(secrets.Get(t.Context(), "n", "s")); s != nil {
				got = string(s.Data["k"])
			}
			if got != want || cluster.Calls("Get") != reads {
				t.Fatalf("%s after %d reads, want %s after %d", got, cluster.Calls("Get"), want, reads)
			}
		}
		is("1", 1)
		is("1", 1)
		s.Data["k"] = []byte("2")
		must(sdk.Update(t.Context(), client, s))
		is("2", 2)
		if err := sdk.Delete[*corev1.Secret](t.Context(), client, "n", "s", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		is("none", 2)
	})
}

// shelved is a controller that stores a shelf.
type shelved struct {
	*configstore.Store
	shardSet *configstore.ShardSet
}

func (shelved) Name() string                 { return "shelved" }
func (s shelved) Inputs() []controller.Input { return append(s.Store.Inputs(), s.shardSet.Input()) }
func (s shelved) Reconcile(ctx context.Context, _ controller.Request) (controller.Result, error) {
	return controller.Result{}, s.shardSet.Store(ctx)
}

func TestShardSet(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client, key := sdktest.New(t).Client(t), controller.Request{Name: "all"}
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		store := configstore.NewStore(client, caches, "ours")
		shardSet := store.ShardSet(key)
		runner := must(controller.NewRunner(controller.RunnerConfig{Caches: caches, Controllers: []controller.Controller{shelved{store, shardSet}}}))
		run(t, caches.Run)
		after := func(want string, errs ...error) {
			t.Helper()
			if got := hosts(t, client); got != want || errors.Join(errs...) != nil {
				t.Fatalf("%q; want %q; %v", got, want, errs)
			}
		}
		ctx := t.Context()
		after("a left", store.Set(ctx, key, map[string]*ingressconfig.Shard{"1": shard("a"), "0": shard("left")}))
		after("a b left", shardSet.Put("1", shard("a")), shardSet.Put("2", shard("b")), shardSet.Store(ctx))
		run(t, runner.Run)
		after("a b")
		// What somebody else changes or deletes is put back.
		after("a b", store.Set(ctx, key, map[string]*ingressconfig.Shard{"1": shard("changed")}))

		ended, cancel := context.WithCancel(ctx)
		cancel()
		if err := errors.Join(shardSet.Put("1", nil), shardSet.Put("2", shard("c")), shardSet.Store(ended)); err == nil {
			t.Fatal("it was stored after the end")
		}
		after("c", shardSet.Store(ctx))
		shardSet.Clear()
		after("d", shardSet.Put("3", shard("d")), shardSet.Store(ctx))
	})
}
