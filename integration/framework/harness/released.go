package harness

import (
	"context"
	"path/filepath"
	"strings"
)

// Released builds the released version from the history, unless that was done
// already, and returns the path of its binary.
func Released(ctx context.Context) (string, error) {
	out, err := Output(ctx, filepath.Join(Root(), "scripts", "released"))
	return strings.TrimSpace(out), err
}
