package rest

import (
	"context"
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestChangeThatCannotBeInterruptedEndsAtItsDeadline(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		accounts := account.New(account.Limits{Work: account.MaxWork, ServerWork: account.MaxWork}, nil)
		w := newResponseWriter(httptest.NewRecorder(), stallLimit, accounts)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		begin := time.Now()
		err := w.change(ctx, account.MaxWork, func() error {
			time.Sleep(time.Minute)
			addWarning(w, "late")
			return nil
		})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) != 5*time.Second {
			t.Errorf("got %v after %v", err, time.Since(begin))
		}
		w.releaseCharges()
		if _, err := accounts.Try(t.Context(), account.Work, account.MaxWork); err == nil {
			t.Error("the change is no longer charged, but still runs")
		}
		time.Sleep(time.Minute)
		if _, err := accounts.Try(t.Context(), account.Work, account.MaxWork); err != nil || len(w.warnings.texts) > 0 {
			t.Errorf("after the change has ended: %v, with the warnings %q", err, w.warnings.texts)
		}
	})
}
