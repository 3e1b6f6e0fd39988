package filestest

import (
	"context"
	"fmt"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/linux/rootfiles"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// Directory returns the files below dir, which the agent's own code serves. It skips the test on other systems than Linux.
func Directory(_ testing.TB, dir string) containerfiles.Files {
	return containerfiles.Files{Run: func(ctx context.Context, command []string, s podexec.Streams) error {
		request, err := agentexec.Decode(command)
		if err != nil {
			return err
		}
		root, err := rootfiles.Open(dir)
		if err != nil {
			return err
		}
		defer root.Close()
		if err := root.Serve(ctx, *request.Files, s.In, s.Out); err != nil {
			_, _ = fmt.Fprintln(s.Err, err)
			return podexec.ExitStatus(agentexec.Failed)
		}
		return nil
	}}
}
