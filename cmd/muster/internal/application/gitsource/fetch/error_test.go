package fetch_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
)

func TestNextNamesNoFlag(t *testing.T) {
	for advice, want := range map[string]string{
		"":                                 "",
		"supply a token with --token-file": "Supply a token.",
		"set --ref to a branch":            "Set the ref to a branch.",
		"select a branch with --ref and a directory with --path": "Select a branch and a directory.",
	} {
		if got := (&fetch.Error{Advice: advice}).Next(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
