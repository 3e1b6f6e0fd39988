package fair_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/fair"
)

func TestTenantOf(t *testing.T) {
	a, b := fair.TenantOf("system:serviceaccount:shop:a"), fair.TenantOf("system:serviceaccount:shop:b")
	if a != b || a == fair.TenantOf("system:serviceaccount:blog:a") || a == fair.TenantOf("shop") {
		t.Errorf("the tenants are %q and %q", a, b)
	}
}

func TestQueue(t *testing.T) {
	q := fair.Queue[string]{Shared: 3, Spare: 2}
	step := func(done, push, want string) {
		t.Helper()
		for tenant := range strings.FieldsSeq(done) {
			q.Done(tenant)
		}
		for item := range strings.FieldsSeq(push) {
			q.Push(item[:1], item)
		}
		var got []string
		for q.Ready() {
			got = append(got, q.Pop())
		}
		if strings.Join(got, " ") != want {
			t.Fatalf("%v started, want %q", got, want)
		}
	}
	step("", "a1 a2 a3 a4 a5", "a1 a2 a3")
	step("", "b1 b2 c1 d1", "b1 c1")
	step("b", "", "d1")
	step("a", "", "b2")
	step("b c d", "", "a4")
	step("a a a", "e1 e2", "a5 e1 e2")
}

func TestAbandonedWaitLeavesNoSlotTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := fair.NewSlots(1, 0)
		release, _ := slots.Acquire(t.Context(), "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := slots.Acquire(ctx, "b"); err == nil {
			t.Fatal("a second slot was granted")
		}
		release()
		for range 100 { // The grant and the cancellation race.
			if release, err := slots.Acquire(ctx, "b"); err == nil {
				release()
			}
		}
		if _, err := slots.Acquire(t.Context(), "c"); err != nil {
			t.Fatal(err)
		}
	})
}

func TestQuota(t *testing.T) {
	q := fair.Quota{Size: 16}
	for _, want := range []int{8, 4, 2, 1, 1, 0} {
		got, tenant := 0, t.TempDir()
		for q.Take(tenant) {
			got++
		}
		if got != want {
			t.Errorf("a tenant got %d units, want %d", got, want)
		}
	}
	capped := fair.Quota{Size: 16, PerTenant: 1}
	if !capped.Take("a") || capped.Take("a") {
		t.Error("the limit of a tenant is not 1")
	}
	capped.Return("a")
	if !capped.Take("a") {
		t.Error("a returned unit is not free")
	}
}

func TestBudgetLimitsTheTotalAndSparesLightTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := fair.Budget{Rate: 10, Credit: 20}
		total := 0.0
		for range 1000 {
			for tenant, cost := range map[string]float64{"a": 50, "b": 50, "c": 50, "light": 2} {
				if b.Allows(tenant) {
					b.Charge(tenant, cost)
					total += cost
				} else if tenant == "light" {
					t.Fatal("a tenant within its share was rejected")
				}
			}
			time.Sleep(time.Second)
		}
		if total < 10_000 || total > 10_300 {
			t.Errorf("the tenants consumed %g in 1000 s", total)
		}
	})
}
