package runtime

import (
	"context"
	"io"
	"net"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// Sessions implements exec, attach and port forwarding. It is called concurrently with the pod's worker.
type Sessions interface {
	// Stream runs a command like Exec, and connects it to s until it has exited and its output is written.
	// When ctx ends, Stream returns and the command keeps running. It still gets the rest of s.Stdin, its output
	// is discarded, and its terminal is hung up.
	Stream(ctx context.Context, podUID, containerID string, command []string, s Streams) (exitCode int, err error)
	// Perform runs a request's command like Stream, or performs its file operation, as a user that the grant allows. If it
	// cannot, it explains that on s.Stderr, and returns one of agentexec's exit statuses. A file operation ends with ctx.
	Perform(ctx context.Context, podUID, containerID string, r agentexec.Request, g agentexec.Grant, s Streams) (exitCode int, err error)
	// Attach connects s to a running container's main process until the process exits, ctx ends or s.Stdin
	// ends. With StdinOnce and no terminal, the end of s.Stdin closes the container's stdin instead. s.Stdin
	// is delivered to its end even after ctx has ended, or discarded if the container has no stdin.
	Attach(ctx context.Context, podUID, containerID string, s Streams) error
	// Held returns the ID of a container with AwaitAttach that waits for its client. Attach then starts the container.
	Held(podUID, name string) (containerID string, held bool)
	// RecoverCommands takes over the commands that a previous agent left running. It kills those of Exec, and
	// treats those of Stream as if their context had ended.
	RecoverCommands(ctx context.Context) error
	// Dial connects to localhost in the pod's network namespace.
	Dial(ctx context.Context, podUID string, port uint16) (net.Conn, error)
}

// Streams connects a command or a container's main process to a client. Each stream is used by one goroutine
// of the runtime. A blocking writer blocks the command, and a failing writer does not stop it.
type Streams struct {
	// Stdin is the command's input, or nil. It is read until an error or EOF, even after the command has
	// exited, so the caller must unblock it.
	Stdin io.Reader
	// Stdout and Stderr may be nil. With TTY, all output goes to Stdout.
	Stdout, Stderr io.Writer
	// TTY runs a command in a terminal.
	TTY bool
	// Resize delivers changes of the terminal size. It may be nil.
	Resize <-chan Size
}

// Size of a terminal in characters.
type Size struct{ Width, Height uint16 }
