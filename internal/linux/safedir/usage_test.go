package safedir_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/linux/safedir"
)

func TestDeepDirectoriesHideNoOtherFiles(t *testing.T) {
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	deep := strings.Repeat("d/", 2048)
	if err := errors.Join(root.MkdirAll("a/"+deep, 0o700), root.MkdirAll("b/"+deep, 0o700)); err != nil {
		t.Fatal(err)
	}
	if size, err := safedir.Usage(dir); size.Inodes != 2*2049 || err == nil {
		t.Errorf("got %v, %v", size, err)
	}
	if size, err := safedir.Usage(dir + "/a"); size.Inodes != 2048 || err != nil {
		t.Errorf("at the limit: %v, %v", size, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if size, err := safedir.UsageContext(ctx, dir); size.Inodes != 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("after a cancellation: %v, %v", size, err)
	}
}

// slowContext lets virtual time pass when a timeout is derived from it, as a slow disk would afterwards.
type slowContext struct {
	context.Context
	delay time.Duration
}

func (c slowContext) Deadline() (time.Time, bool) {
	time.Sleep(c.delay)
	return c.Context.Deadline()
}

func TestUsageEndsAtItsTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, below := safedir.UsageContext(slowContext{t.Context(), 10*time.Minute - time.Second}, t.TempDir())
		_, above := safedir.UsageContext(slowContext{t.Context(), 10*time.Minute + time.Second}, t.TempDir())
		if below != nil || above == nil || !strings.Contains(above.Error(), "within 10m") {
			t.Errorf("below: %v; above: %v", below, above)
		}
	})
}
