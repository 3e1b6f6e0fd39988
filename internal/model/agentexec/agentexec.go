// Package agentexec defines the requests that the agent performs itself on the subresource pods/exec: a command with the
// options of `docker exec`, and file operations. They need no program in the image.
//
// A request is the prefix of the exec's command. Admission webhooks and the audit log therefore see it, and an older
// server or agent finds no such program instead of ignoring the options.
package agentexec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/bounded"
)

// Program is the first word of a command that has a Request.
const Program = "muster-agent-exec"

// Idle is the command of a container that only waits, so that file operations can reach its volumes. The agent mounts a
// program at this path.
const Idle = "/dev/muster-idle"

// The exit statuses of a command that has not started, as in Docker.
const (
	CannotRun = 126
	NotFound  = 127
)

// Grant is the API server's decision about the users that a Request may act as. The container's user is always allowed.
type Grant struct {
	// OtherUsers allows every user except root.
	OtherUsers bool
	Root       bool
	// Denial explains why other users or root are not allowed.
	Denial string
}

// Request has either Files, or a Command with its options.
type Request struct {
	Command []string `json:"-"`
	// User is USER or USER:GROUP, as names in the container or as numbers.
	User string `json:"user,omitempty"`
	// Env has entries of the form NAME=VALUE.
	Env []string `json:"env,omitempty"`
	// Directory is the working directory, which may be relative to the container's.
	Directory string `json:"directory,omitempty"`
	// Detach reports success as soon as the command has started, and discards its output.
	Detach bool `json:"detach,omitempty"`

	Files *FileRequest `json:"files,omitempty"`
}

// Encode returns the command of the exec.
func (r Request) Encode() []string {
	text, _ := json.Marshal(r) // These types always have a JSON form.
	return slices.Concat([]string{Program, string(text)}, r.Command)
}

// IsRequest reports whether the command of an exec is for Decode.
func IsRequest(command []string) bool { return len(command) > 0 && command[0] == Program }

// Decode returns the valid request in the command of an exec.
func Decode(command []string) (Request, error) {
	var r Request
	if !IsRequest(command) || len(command) < 2 {
		return r, errors.New("the command has no request")
	}
	if err := bounded.UnmarshalJSONStrict([]byte(command[1]), &r); err != nil {
		return r, fmt.Errorf("decode the request: %w", err)
	}
	r.Command = command[2:]
	return r, r.Validate()
}

// Validate checks what does not depend on the container.
func (r Request) Validate() error {
	if r.Files != nil {
		if len(r.Command) > 0 || r.User != "" || len(r.Env) > 0 || r.Directory != "" || r.Detach {
			return errors.New("a file operation cannot have a command or its options")
		}
		return r.Files.validate()
	}
	if len(r.Command) == 0 {
		return errors.New("the request has no command")
	}
	for _, variable := range r.Env {
		if strings.Index(variable, "=") < 1 || strings.ContainsRune(variable, 0) {
			return errors.New("a variable must have the form NAME=VALUE")
		}
	}
	return nil
}
