package cmdline

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Ctrl-C ends a prompt.
func TestStdinEndsWithCommand(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	c := &cobra.Command{}
	c.SetContext(ctx)
	c.SetIn(strings.NewReader("typed"))
	if got, err := io.ReadAll(Stdin(c)); string(got) != "typed" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	terminal, w := io.Pipe()
	defer w.Close()
	c.SetIn(terminal)
	interrupt()
	if _, err := io.ReadAll(Stdin(c)); !errors.Is(err, context.Canceled) {
		t.Errorf("read on: %v", err)
	}
}
