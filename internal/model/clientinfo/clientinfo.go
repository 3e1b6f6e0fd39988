// Package clientinfo carries what a client reports about itself to the change history. The server does not verify it,
// so it only relates a user's requests to each other.
package clientinfo

import (
	"context"
	"crypto/rand"
	"strings"

	"google.golang.org/grpc/metadata"
)

const (
	// SessionHeader is the HTTP header in which kubectl sends one ID with all requests of a run.
	SessionHeader = "Kubectl-Session"
	// UndoName is the client of an undo in the history.
	UndoName = "muster-undo"

	commandProduct = " command/"
)

// Info describes the client of a request.
type Info struct {
	// Name is the program. A field manager takes precedence.
	Name string
	// Command is the same in all requests of one run of the program, or empty.
	Command string
	// Undo marks the transaction of an undo.
	Undo bool
	// Git is empty unless the client reports a well-formed source and commit.
	Git Git
}

// NewCommand returns a gRPC user agent whose calls count as one command.
func NewCommand(userAgent string) string { return userAgent + commandProduct + rand.Text() }

// SendUndo marks the outgoing gRPC calls of a context as an undo.
func SendUndo(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, UndoName, "true")
}

type key struct{}

// With returns a server's context for a request of the client.
func With(ctx context.Context, info Info) context.Context { return context.WithValue(ctx, key{}, info) }

// From returns what With has stored, or else what the incoming gRPC call reports.
func From(ctx context.Context) Info {
	info, ok := ctx.Value(key{}).(Info)
	if ok {
		return info
	}
	for _, agent := range metadata.ValueFromIncomingContext(ctx, "user-agent") {
		_, rest, _ := strings.Cut(agent, commandProduct)
		info.Command, _, _ = strings.Cut(rest, " ")
		info.Git = parseGit(agent)
	}
	info.Undo = len(metadata.ValueFromIncomingContext(ctx, UndoName)) > 0
	return info
}
