package logs_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/logs"
)

// maxEntry is the length of the longest entry that a reader accepts.
const maxEntry = 64 << 10

// printedLines returns the lines that a container has printed, according to a log.
func printedLines(log string) (lines []string) {
	continues := false
	for raw := range strings.Lines(log) {
		e, ok := logs.Parse([]byte(raw))
		if !ok || len(raw) > maxEntry || !strings.HasSuffix(raw, "\n") {
			continue
		}
		if !continues {
			lines = append(lines, "")
		}
		lines[len(lines)-1] += string(e.Text)
		continues = e.Partial
		if !continues {
			lines[len(lines)-1] += "\n"
		}
	}
	return lines
}

// FuzzRead compares the reader of a rotated log with printedLines. Each ~ stands for padding bytes, so that short inputs
// reach the ends of the reader's buffers.
func FuzzRead(f *testing.F) {
	const prefix = "2026-01-01T10:00:04Z stdout F "
	f.Add(sample, uint16(0), uint8(2), uint8(3), uint16(9))
	f.Add(sample+prefix+"~\n"+prefix+"~~\n"+prefix+"~\n"+prefix, uint16(40_000), uint8(1), uint8(3), uint16(50_000))
	f.Add(sample+prefix+"~\n", uint16(maxEntry-len(prefix)-1), uint8(0), uint8(1), uint16(1))
	f.Add(sample+prefix+"~\n~~~~", uint16(16_000), uint8(0), uint8(1), uint16(1))
	f.Fuzz(func(t *testing.T, log string, padding uint16, rotatedLines, tail uint8, limit uint16) {
		log = strings.Replace(log, "~", strings.Repeat("x", int(padding)), 8)
		if strings.Contains(log, "0000-") || strings.Contains(log, "0001-") {
			t.Skip() // A reader omits entries from before the zero time.
		}
		parts := strings.SplitAfterN(log, "\n", int(rotatedLines)+1)
		current := parts[len(parts)-1]
		path := filepath.Join(t.TempDir(), "0.log")
		write(t, path+".1", strings.TrimSuffix(log, current))
		write(t, path, current)
		check := func(name string, options logs.Options, want string) {
			var got strings.Builder
			if err := logs.Read(t.Context(), path, options, nil, &got); err != nil || got.String() != want {
				t.Errorf("%s: got %.200q (%d bytes), want %.200q (%d bytes): %v", name, got.String(), got.Len(), want, len(want), err)
			}
		}
		lines := printedLines(log)
		all := strings.Join(lines, "")
		check("all", logs.Options{}, all)
		check("limit", logs.Options{LimitBytes: new(int64(limit))}, all[:min(int(limit), len(all))])
		check("tail", logs.Options{Tail: new(int64(tail))}, strings.Join(lines[max(len(lines)-int(tail), 0):], ""))
	})
}
