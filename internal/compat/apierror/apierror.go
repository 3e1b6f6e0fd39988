// Package apierror recognizes the API server's errors by their text, as v0.4.0 wrote it. The SDK imports this
// package, so it may import only the standard library.
package apierror

import (
	"fmt"
	"strings"
)

// IsNotServed reports whether the message says that the server does not serve a type. Servers after v0.4.0 also
// send a status cause.
func IsNotServed(message string) bool {
	return strings.Contains(message, "objects of type ") && strings.HasSuffix(message, " are not served")
}

// TrimOperation removes the index of a transaction's rejected operation from the start of the message.
func TrimOperation(message string, index int) string {
	return strings.TrimPrefix(message, fmt.Sprintf("operation %d: ", index))
}

// IsRevoked reports whether the message says that a node's certificate was revoked.
func IsRevoked(message string) bool {
	return strings.Contains(message, "the node's certificate was revoked, or another machine has joined under its name")
}

// DeniesMusterGroup reports whether the message of a denied request names the API group muster.io.
func DeniesMusterGroup(message string) bool {
	return strings.Contains(message, "muster.io")
}

// NamesUnreachablePeer reports whether the message already says which node or component does not respond.
func NamesUnreachablePeer(message string) bool {
	return strings.Contains(message, " does not respond: ")
}
