package supervise_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/supervise"
)

func TestRestartsWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, restarts := t.TempDir(), []string{}
		err := supervise.Supervise(t.Context(), supervise.Component{
			DataDir: dir,
			Run: func(context.Context) error {
				if len(restarts) == 7 {
					time.Sleep(time.Minute)
				}
				return errors.New("no\ntun")
			},
			Restart: func(_ error, repeated bool, backoff time.Duration) bool {
				restarts = append(restarts, fmt.Sprint(backoff, repeated))
				return len(restarts) < 8
			},
		})
		const want = "[1s false 2s true 4s true 8s true 16s true 30s true 30s true 1s false]"
		if got := fmt.Sprint(restarts); got != want || err == nil || supervise.LastError(dir) != "no; tun" {
			t.Errorf("restarts %s, error %v, last error %q", got, err, supervise.LastError(dir))
		}
	})
}

func TestStopForgetsTheError(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	dir := t.TempDir()
	err := supervise.Supervise(ctx, supervise.Component{
		DataDir: dir,
		Run:     func(context.Context) error { return errors.New("no tun") },
		Restart: func(error, bool, time.Duration) bool { stop(); return true },
	})
	if err != nil || supervise.LastError(dir) != "" {
		t.Errorf("error %v, last error %q", err, supervise.LastError(dir))
	}
}
