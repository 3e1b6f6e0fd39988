package apply

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
)

func TestTimeoutStartsAfterARolloutsSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, restart, stop := withRestartableTimeout(t.Context(), time.Minute)
		defer stop()
		for time.Since(start) < time.Hour {
			time.Sleep(time.Second)
			Config{restartTimeout: restart}.onStep(rollout.AwaitingApproval)
		}
		<-ctx.Done()
		if time.Since(start) != time.Hour+time.Minute || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			t.Errorf("ended after %v with %v", time.Since(start), context.Cause(ctx))
		}
	})
}
