package upgrader

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// crashLoop is a service that systemd restarts every five seconds, and whose process is seen once.
type crashLoop struct {
	*model
	// executed is false if the process is seen before it has executed the program.
	executed bool
	begin    time.Time
}

func (c crashLoop) process(context.Context, string, string) (int, bool, error) {
	second := int(time.Since(c.begin) / time.Second)
	if second%5 != 4 {
		return 0, false, nil
	}
	return second, c.executed, nil
}

func TestCrashLoopFailsBeforeTheTimeout(t *testing.T) {
	for _, executed := range []bool{true, false} {
		randtest.Bubble(t, func(t *testing.T) {
			m, begin := newModel(t, "crashes"), time.Now()
			u := m.upgrader()
			u.machine, u.record.Services = crashLoop{m, executed, begin}, []string{"muster.service"}
			err := u.awaitHealthy(t.Context(), "crashes", DefaultTimeout)
			if took := time.Since(begin); err == nil || !strings.Contains(err.Error(), "keeps exiting") || took != deadTimeout {
				t.Errorf("executed %t: got %v after %v, want a failure after %v", executed, err, took, deadTimeout)
			}
		})
	}
}
