package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/musterhq/muster/internal/process/retention"
)

func TestRotatedFilesOutliveAClockJump(t *testing.T) {
	dir := t.TempDir()
	file := &lumberjack.Logger{Filename: filepath.Join(dir, "audit.log")}
	if _, err := file.Write(nil); err != nil { // Its goroutine never ends, so it must start outside the bubble.
		t.Fatal(err)
	}
	defer file.Close()
	synctest.Test(t, func(t *testing.T) {
		rotated := filepath.Join(dir, "audit-"+time.Now().UTC().Format(rotatedFormat)+".log")
		if err := os.WriteFile(rotated, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var skew time.Duration
		clock := retention.New(func() time.Time { return time.Now().Add(skew) })
		f := &expiringFile{Logger: file, maxAge: 48 * time.Hour, clock: clock, logger: slog.New(slog.DiscardHandler)}
		skew = 1000 * time.Hour
		for _, kept := range []bool{true, true, false} {
			time.Sleep(20 * time.Hour)
			if _, err := f.Write([]byte("{}\n")); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(rotated); (err == nil) != kept {
				t.Errorf("after %v: %v", clock.Uptime(), err)
			}
		}
	})
}
