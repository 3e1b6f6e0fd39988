package election_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestLeaderReadsOnlyWhileTheLinkIsSlow(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		a := stand(t, cluster, "a", "s1", &atomic.Int32{})
		var reads, delay atomic.Int64
		cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/Get") {
				reads.Add(1)
			}
			time.Sleep(time.Duration(delay.Load()))
			return nil
		})
		time.Sleep(time.Minute)
		if n := reads.Load(); n != 0 {
			t.Errorf("the leader read its lease %d times on a fast link", n)
		}
		delay.Store(int64(200 * time.Millisecond))
		time.Sleep(time.Minute)
		cluster.Fail(nil)
		if got := lease(t, cluster.Client(t)); *got.LeaseDurationSeconds <= 5 || a.terms.Load() != 1 {
			t.Errorf("on a slow link, the lease lasts %d s, and the leader had %d terms", *got.LeaseDurationSeconds, a.terms.Load())
		}
	})
}

func TestRenewalRespectsAnEditedLease(t *testing.T) {
	for _, holder := range []string{"a", "b"} {
		randtest.Bubble(t, func(t *testing.T) {
			cluster := sdktest.New(t)
			a, other := stand(t, cluster, "a", "s1", &atomic.Int32{}), cluster.Client(t)
			l, err := sdk.Get[*coordinationv1.Lease](t.Context(), other, "kube-system", "l")
			if err != nil {
				t.Fatal(err)
			}
			l.Labels, l.Spec.HolderIdentity = map[string]string{"edited": "true"}, &holder
			if _, err := sdk.Update(t.Context(), other, l); err != nil {
				t.Fatal(err)
			}
			time.Sleep(4 * time.Second)
			if got := *lease(t, other).HolderIdentity; got != holder || a.leading.Load() != (holder == "a") || a.terms.Load() != 1 {
				t.Errorf("the holder is %s, want %s; a leads: %v, in term %d", got, holder, a.leading.Load(), a.terms.Load())
			}
		})
	}
}
