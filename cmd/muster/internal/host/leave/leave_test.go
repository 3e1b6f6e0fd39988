package leave_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/leave"
	"github.com/musterhq/muster/cmd/muster/internal/host/uninstall"
)

func TestPrepareReturnsItsErrors(t *testing.T) {
	dir := t.TempDir()
	if _, err := leave.Prepare(t.Context(), uninstall.Machine{DataDir: dir}); err == nil || !strings.Contains(err.Error(), "check --data-dir") {
		t.Errorf("without members: %v", err)
	}
	damaged := uninstall.Machine{DataDir: dir, Members: []uninstall.Member{{Kind: uninstall.Node, Name: "n1", Dir: dir}}}
	if _, err := leave.Prepare(t.Context(), damaged); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without an identity: %v", err)
	}
}
