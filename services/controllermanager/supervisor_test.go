package controllermanager_test

import (
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager"
)

func (w *world) supervise(source controllermanager.Source, registry prometheus.Registerer) *controllermanager.Supervisor {
	w.t.Helper()
	s, err := controllermanager.NewSupervisor(controllermanager.Config{Client: w.client, Identity: "a", ProbeDial: w.dial, Metrics: registry}, source)
	if err != nil {
		w.t.Fatal(err)
	}
	w.running.Go(func() {
		if err := s.Run(w.ctx); err != nil {
			w.t.Error(err)
		}
	})
	return s
}

func (w *world) setLive(live *settings.Live, values settings.Values) {
	w.t.Helper()
	overrides, err := settings.Parse(values)
	if err != nil {
		w.t.Fatal(err)
	}
	live.Set(overrides)
}

func TestControllersFollowSettings(t *testing.T) {
	inWorld(t, func(w *world) {
		live, registry := settings.NewLive(), prometheus.NewRegistry()
		s := w.supervise(controllermanager.Source{Live: live}, registry)
		w.node(1)
		create(w, balanced("old", 80))
		w.within(5*time.Second, "the node's address", w.answersAt("old", "1"))

		w.setLive(live, settings.Values{lbpool.PoolFlag: "192.0.2.200-192.0.2.201"})
		time.Sleep(time.Second)
		create(w, balanced("first", 81))
		w.within(2*time.Second, "an address from the new pool", w.answersAt("first", "200"))

		w.setLive(live, settings.Values{lbpool.PoolFlag: "192.0.2.210"})
		time.Sleep(time.Second)
		create(w, balanced("second", 82))
		w.within(2*time.Second, "an address from the changed pool", w.answersAt("second", "210"))
		if !w.answersAt("old", "1")() || !w.answersAt("first", "200")() {
			t.Error("a Service lost its address when the pool changed")
		}

		running := s.Manager()
		w.setLive(live, settings.Values{lbpool.PoolFlag: "192.0.2.210", "backup-every": "1h"})
		time.Sleep(time.Second)
		if s.Manager() != running {
			t.Error("an unrelated setting restarted the controllers")
		}

		w.setLive(live, settings.Values{"disable": settings.LoadBalancer})
		w.within(2*time.Second, "no address while disabled", w.answersAt("old"))
		w.setLive(live, nil)
		w.within(2*time.Second, "the node's address again", w.answersAt("old", "1"))
		if families, err := registry.Gather(); err != nil || len(families) == 0 {
			t.Errorf("after the restarts, there are %d metrics: %v", len(families), err)
		}
	})
}

func TestRejectedPoolKeepsThePreviousPool(t *testing.T) {
	inWorld(t, func(w *world) {
		live, freed := settings.NewLive(), time.Now().Add(time.Minute)
		w.setLive(live, settings.Values{lbpool.PoolFlag: "192.0.2.200"})
		w.supervise(controllermanager.Source{Live: live, CheckPool: func(pool lbpool.Pool) error {
			if pool.String() == "192.0.2.210" && time.Now().Before(freed) {
				return errors.New("in use")
			}
			return nil
		}}, nil)
		failed := func() bool {
			failures, _ := live.Failures()
			return failures[lbpool.PoolFlag] == "in use"
		}
		w.node(1)
		time.Sleep(time.Second)
		w.setLive(live, settings.Values{lbpool.PoolFlag: "192.0.2.210"})
		w.within(time.Second, "the failure", failed)
		create(w, balanced("first", 80))
		create(w, balanced("second", 80))
		w.within(2*time.Second, "an address from the previous pool", w.answersAt("first", "200"))
		w.within(2*time.Minute, "an address from the new pool", w.answersAt("second", "210"))
		if failed() {
			t.Error("the failure remains")
		}
	})
}

func TestStandaloneInstanceWatchesSettings(t *testing.T) {
	inWorld(t, func(w *world) {
		store := func(name string, values settings.Values) *corev1.ConfigMap {
			return create(w, &corev1.ConfigMap{Namespace: settings.Namespace, Name: name, Data: values})
		}
		// The instance's own flag, which disables nothing, wins over the copy of the servers' flags.
		store(settings.FilesName, settings.Values{lbpool.PoolFlag: "192.0.2.200", "disable": settings.LoadBalancer})
		w.node(1)
		create(w, balanced("web", 80))
		w.supervise(controllermanager.Source{Flags: settings.Values{"disable": ""}}, nil)
		w.within(5*time.Second, "an address from the copied pool", w.answersAt("web", "200"))

		store(settings.Name, settings.Values{"disable": settings.LoadBalancer})
		w.within(2*time.Second, "no address while disabled", w.answersAt("web"))
		if err := sdk.Delete[*corev1.ConfigMap](w.ctx, w.client, settings.Namespace, settings.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(2*time.Second, "the address again", w.answersAt("web", "200"))
	})
}
