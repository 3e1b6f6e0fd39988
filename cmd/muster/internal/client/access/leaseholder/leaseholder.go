// Package leaseholder formats and parses the holder identity in the leader election Lease of a standalone
// scheduler or controller manager.
package leaseholder

import "strings"

// Identity returns the Lease holder identity of a standalone instance: name@host:port. The address
// distinguishes it from a server's instance of the same name, and shows where to reach it.
func Identity(name, address string) string { return name + "@" + address }

// Address returns the address of a Lease holder, or "" for an instance inside a server.
func Address(holder string) string {
	_, address, _ := strings.Cut(holder, "@")
	return address
}
