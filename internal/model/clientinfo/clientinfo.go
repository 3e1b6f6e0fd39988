// Package clientinfo carries what a client reports about itself to the change history. The server does not verify it,
// so it only relates a user's requests to each other, or restricts them.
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
	confinedKey    = "muster-confined"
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

// SendConfined has the server admit the outgoing gRPC calls of a context as if the caller could write only to the object's
// namespace. An administrator's client uses it for objects that the namespace's users have chosen.
func SendConfined(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, confinedKey, "true")
}

// IsConfined reports whether the client of an incoming gRPC call has used SendConfined.
func IsConfined(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, confinedKey)) > 0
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
