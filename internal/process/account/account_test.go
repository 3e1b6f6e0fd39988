package account_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
)

const longestWait = 15 * time.Second

func newAccounts(waiting func(context.Context)) *account.Accounts {
	return account.New(account.Limits{
		Streams: 3 * account.StreamBytes, Buffers: 4 << 20, Work: 5 * account.MaxWork / 2, ServerWork: 7 * account.MaxWork / 2, Wait: longestWait,
	}, waiting)
}

func as(t *testing.T, name string, groups ...string) context.Context {
	return access.WithUser(t.Context(), access.User{Name: name, Groups: groups})
}

// take requires a charge without waiting.
func take(t *testing.T, a *account.Accounts, ctx context.Context, use account.Use, bytes int) *account.Charge {
	t.Helper()
	begin := time.Now()
	charge, err := a.Take(ctx, use, bytes)
	if err != nil || time.Since(begin) > 0 {
		t.Fatalf("%d bytes: %v after %v", bytes, err, time.Since(begin))
	}
	return &charge
}

func TestOnlyLargeRequestsOfAFullAccountWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seatsReleased := 0
		a, eve := newAccounts(func(context.Context) { seatsReleased++ }), as(t, "eve")
		first := take(t, a, eve, account.Work, 1<<40)
		take(t, a, eve, account.Work, account.MaxWork)
		take(t, a, eve, account.Work, 2<<20)
		take(t, a, as(t, "bob"), account.Work, account.MaxWork)

		begin := time.Now()
		_, err := a.Take(eve, account.Work, account.MaxWork)
		if _, retry := apierrors.SuggestsClientDelay(err); !retry || !strings.Contains(err.Error(), "user eve reached the limit of 160 MiB") || time.Since(begin) != longestWait {
			t.Errorf("a third large request: %v after %v", err, time.Since(begin))
		}
		time.AfterFunc(time.Second, first.Release)
		if _, err := a.Take(eve, account.Work, account.MaxWork); err != nil || seatsReleased != 2 {
			t.Errorf("after another request ended: %v, with %d seats released", err, seatsReleased)
		}
	})
}

func TestServerLimitsTheWorkOfAllUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccounts(nil)
		for _, name := range []string{"a", "b", "c"} {
			take(t, a, as(t, name), account.Work, account.MaxWork)
		}
		for range 3 { // A rejected request returns its charge to the user's own account.
			if _, err := a.Take(as(t, "d"), account.Work, account.MaxWork); err == nil || !strings.Contains(err.Error(), "the server") {
				t.Errorf("a fourth user: %v", err)
			}
		}
		node := pki.NodeIdentity("n")
		take(t, a, as(t, node.User, node.Groups...), account.Work, account.MaxWork)
		for range 10 {
			take(t, a, as(t, pki.UserControllerManager), account.Work, account.MaxWork)
		}
	})
}

func TestServiceAccountsOfANamespaceShareAnAccount(t *testing.T) {
	a := newAccounts(nil)
	for _, test := range []struct {
		name string
		fits bool
	}{{"shop:a", true}, {"shop:b", false}, {"blog:a", true}} {
		_, err := a.Try(as(t, access.ServiceAccountPrefix+test.name), account.Buffers, 3<<20)
		if (err == nil) != test.fits {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestWaitingRequestsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, eve := newAccounts(nil), as(t, "eve")
		take(t, a, eve, account.Buffers, 4<<20)
		waiting, cancel := context.WithCancel(eve)
		for range 3 {
			go func() { _, _ = a.Take(waiting, account.Buffers, 1<<20) }()
		}
		synctest.Wait()
		if _, err := a.Take(eve, account.Buffers, 1<<20); err == nil || !strings.Contains(err.Error(), "limit of 3 watches") {
			t.Errorf("a fourth waiting request: %v", err)
		}
		cancel()
		synctest.Wait()
		if _, err := a.Try(eve, account.Streams, 3*account.StreamBytes); err != nil {
			t.Errorf("after the requests were cancelled: %v", err)
		}
	})
}

func TestMediumRequestsDoNotStarveALargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := account.New(account.DefaultLimits(), nil)
		eve, stop := context.WithCancel(as(t, "eve"))
		defer stop()
		for i := range 30 {
			go func() {
				for eve.Err() == nil {
					charge, _ := a.Take(eve, account.Work, 8<<20)
					wait.Sleep(eve, time.Duration(100+i)*time.Millisecond)
					charge.Release()
				}
			}()
		}
		time.Sleep(time.Second)
		begin := time.Now()
		if _, err := a.Take(eve, account.Work, account.MaxWork); err != nil || time.Since(begin) > 2*time.Second {
			t.Errorf("got %v after %v", err, time.Since(begin))
		}
	})
}

func TestResponsesLeaveSpaceForRequestBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, eve := newAccounts(nil), as(t, "eve")
		for range 3 {
			take(t, a, eve, account.Buffers, 1<<20)
		}
		if _, err := a.Take(eve, account.Buffers, 1<<20); err == nil {
			t.Error("a response took the last quarter")
		}
		if _, err := a.Try(eve, account.Buffers, 1<<20); err != nil {
			t.Errorf("a request body: %v", err)
		}
	})
}
