package dump_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/dump"
)

func TestJournal(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
	check(t, os.WriteFile(filepath.Join(dir, "journalctl"), []byte("#!/bin/sh\neval \"$SCRIPT\"\n"), 0o700))
	for script, want := range map[string]string{
		`echo "$@"`:                   "--unit=muster-agent",
		"exec yes endless":            "endless\n",
		"true":                        "reading them requires root",
		"echo no journal >&2; exit 1": "no journal",
	} {
		t.Setenv("SCRIPT", script)
		got, err := dump.Journal(t.Context())
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), want) || len(got) > 16<<20 {
			t.Errorf("%s: %d bytes: %.200s", script, len(got), got)
		}
	}
}
