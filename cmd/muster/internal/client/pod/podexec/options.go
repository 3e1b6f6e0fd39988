package podexec

import (
	"reflect"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// Options are the settings of `docker exec` that the Kubernetes API lacks.
type Options struct {
	// Env has entries of the form NAME=VALUE.
	Env []string
	// Directory is the working directory, and User is USER or USER:GROUP.
	Directory, User string
	// Detach leaves the command running in the background, and discards its output.
	Detach bool
}

// Request returns a command that lets the agent apply the options.
func (o Options) Request(command []string) []string {
	if reflect.ValueOf(o).IsZero() {
		return command
	}
	return agentexec.Request{Command: command, User: o.User, Env: o.Env, Directory: o.Directory, Detach: o.Detach}.Encode()
}
