package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"
)

func TestOldestFilesGiveWayOnAFullDisk(t *testing.T) {
	for kept, threshold := range map[int]int64{12: 0, 10: 1 << 60} {
		dir := t.TempDir()
		var paths []string
		for day := range 12 {
			paths = append(paths, filepath.Join(dir, "audit-"+time.Now().AddDate(0, 0, day).Format(rotatedFormat)+".log"))
			if err := os.WriteFile(paths[day], nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f := &expiringFile{Logger: &lumberjack.Logger{Filename: filepath.Join(dir, "audit.log")}, logger: slog.New(slog.DiscardHandler)}
		f.eviction = func(int64) int64 { return threshold }
		if err := f.giveWay(); err != nil {
			t.Fatal(err)
		}
		if left, err := f.rotated(); err != nil || len(left) != kept || left[0].path != paths[12-kept] {
			t.Errorf("threshold %d: %v, %v; want the newest %d files", threshold, left, err, kept)
		}
	}
}
