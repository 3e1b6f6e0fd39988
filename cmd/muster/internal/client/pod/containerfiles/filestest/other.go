//go:build !linux

package filestest

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
)

// Directory skips the test, because the agent's code needs Linux.
func Directory(t testing.TB, _ string) containerfiles.Files {
	t.Skip("the agent's file operations need Linux")
	return containerfiles.Files{}
}
