package writer_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/logs/writer"
)

// What a program has said is in the log also while it has not ended the line.
func TestSlowLinesAreWrittenInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "0.log")
		out, in := io.Pipe()
		done := make(chan error, 1)
		go func() {
			done <- writer.Run(writer.Config{Path: path}, out, strings.NewReader(""), func() error { return nil })
		}()
		for _, part := range []string{"", "quick ", "line\ncolour: ", "red", "", "dish\nend"} {
			if part == "" {
				time.Sleep(time.Second)
				continue
			}
			if _, err := io.WriteString(in, part); err != nil {
				t.Fatal(err)
			}
		}
		if err := in.Close(); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for line := range strings.Lines(string(content)) {
			_, entry, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			got = append(got, entry)
		}
		want := "stdout F quick line|stdout P colour: red|stdout F dish|stdout P end"
		if strings.Join(got, "|") != want {
			t.Errorf("log %q, want %q", got, want)
		}
	})
}
