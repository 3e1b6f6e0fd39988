package cli

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
)

func TestPromptAboutConflicts(t *testing.T) {
	const keep, take, cancel = conflict.KeepService, conflict.TakeLocal, conflict.Undecided
	for typed, want := range map[string][3]conflict.Choice{
		"s\nl\n\n":  {keep, take, cancel},
		"s\nL\ns\n": {keep, take, take},
		"yes\nC\n":  {cancel, cancel, cancel},
	} {
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetIn(iotest.OneByteReader(strings.NewReader(typed))) // A terminal delivers no more than a line.
		c.SetErr(io.Discard)
		ask := askAboutConflicts(c)
		if got := [3]conflict.Choice{ask("a"), ask("b"), ask("c")}; got != want {
			t.Errorf("%q: got %v, want %v", typed, got, want)
		}
	}
}
