package sim_test

import (
	"context"
	"slices"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

const managerLease, schedulerLease = "kube-controller-manager", "kube-scheduler"

func leaderLease(t *testing.T, c *sim.Cluster, name string) *coordinationv1.Lease {
	return must(sdk.Get[*coordinationv1.Lease](t.Context(), c.Client, metav1.NamespaceSystem, name))
}

// leaseWrites returns how often the controller manager's Lease changes within a duration. It checks that both Leases
// are always valid for a reader that compares them with its clock.
func leaseWrites(t *testing.T, c *sim.Cluster, within, every time.Duration) int {
	t.Helper()
	versions := map[string]bool{}
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(every) {
		for _, name := range []string{schedulerLease, managerLease} {
			spec := leaderLease(t, c, name).Spec
			if expiry := spec.RenewTime.Add(time.Duration(*spec.LeaseDurationSeconds) * time.Second); *spec.HolderIdentity == "" || expiry.Before(time.Now()) {
				t.Fatalf("Lease %s is not held at %v: %v", name, time.Now(), &spec)
			}
		}
		versions[leaderLease(t, c, managerLease).ResourceVersion] = true
	}
	return len(versions) - 1
}

func TestIdleLeaderRarelyWritesItsLease(t *testing.T) {
	simulate(t, 1, 0, func(t *testing.T, c *sim.Cluster) {
		time.Sleep(15 * time.Second)
		if n := leaseWrites(t, c, 11*time.Minute, 10*time.Second); n != 1 {
			t.Errorf("the Lease was written %d times in 11 minutes, want 1", n)
		}
	})
}

func TestLeaseIsWrittenWhileAServerIsUnreachable(t *testing.T) {
	simulate(t, 1, 0, func(t *testing.T, c *sim.Cluster) {
		c.Holder(managerLease)
		c.Holder(schedulerLease)
		transitions := *leaderLease(t, c, managerLease).Spec.LeaseTransitions
		expect := func(when string, least, most int) {
			t.Helper()
			time.Sleep(12 * time.Second)
			if n := leaseWrites(t, c, 10*time.Second, 250*time.Millisecond); n < least || n > most {
				t.Errorf("%s: %d writes in 10 s, want %d to %d", when, n, least, most)
			}
		}
		c.AddServer(2)
		expect("with two servers", 0, 0)
		third := c.AddServer(3)
		expect("with three servers", 0, 0)
		third.Cut()
		expect("with an unreachable server", 10, 15)
		third.Heal()
		time.Sleep(20 * time.Second)
		expect("after its return", 0, 0)
		if now := *leaderLease(t, c, managerLease).Spec.LeaseTransitions; now != transitions {
			t.Errorf("the leader has changed %d times", now-transitions)
		}
	})
}

// The holder is also the Raft leader. Its Lease lasts 4 s from its last heartbeat, which is at most 750 ms old.
func TestLeaseIsTakenOverWhenItsHeartbeatsEnd(t *testing.T) {
	for name, fault := range map[string]func(*sim.Server){"kill": (*sim.Server).Kill, "cut": (*sim.Server).Cut} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, 0, func(t *testing.T, c *sim.Cluster) {
				time.Sleep(12 * time.Second)
				holder := c.Holder(managerLease)
				if seconds := *leaderLease(t, c, managerLease).Spec.LeaseDurationSeconds; seconds < 60 {
					t.Fatalf("the Lease lasts %d s, so it has no heartbeats", seconds)
				}
				start := time.Now()
				fault(holder)
				time.Sleep(10 * time.Second)
				spec := leaderLease(t, c, managerLease).Spec
				if took := spec.AcquireTime.Sub(start); *spec.HolderIdentity == holder.Name || took < 3250*time.Millisecond || took > 4050*time.Millisecond {
					t.Errorf("%s holds the Lease %v after the failure of %s", *spec.HolderIdentity, took, holder.Name)
				}
				holder.Kill()
				holder.Heal()
				holder.Start()
				holder.WaitReady()
			})
		})
	}
}

// A client-go candidate leaves the annotation of its predecessor in place, and renews less often than its timeout.
func TestOutsideCandidateWaitsAndThenKeepsTheLease(t *testing.T) {
	simulate(t, 3, 0, func(t *testing.T, c *sim.Cluster) {
		time.Sleep(12 * time.Second)
		holder := c.Holder(schedulerLease)
		others := slices.DeleteFunc(slices.Clone(c.Servers), func(s *sim.Server) bool { return s == holder })
		config := others[0].REST("10.3.0.9", pki.AdminIdentity())
		client := must(rest.HTTPClientFor(config))
		defer client.CloseIdleConnections()
		lock := &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: schedulerLease},
			Client:     must(kubernetes.NewForConfigAndClient(config, client)).CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{Identity: "outside"},
		}
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: lock, LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { t.Errorf("the candidate leads alongside %s", holder.Name) },
				OnStoppedLeading: func() {},
			},
		})

		record, _, err := lock.Get(t.Context())
		if err == nil {
			record.HolderIdentity, record.LeaseDurationSeconds, record.RenewTime = "outside", 30, metav1.Now()
			err = lock.Update(t.Context(), *record)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(25 * time.Second)
		if got := ptr.Deref(leaderLease(t, c, schedulerLease).Spec.HolderIdentity, ""); got != "outside" {
			t.Errorf("%q holds the Lease before the outside candidate's has expired", got)
		}
		c.Holder(schedulerLease)
	})
}
