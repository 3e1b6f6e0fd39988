// Package backuptext writes and recognizes the problem of a backup destination, which the status reports only as text.
package backuptext

import "strings"

const interruptedPrefix = "the last backup was interrupted: "

// Interrupted returns the problem of a destination whose last backup a server has begun, but not finished.
func Interrupted(server string) string {
	return interruptedPrefix + "server " + server + " stopped or lost contact with the other servers"
}

// IsInterrupted reports whether a problem is the result of Interrupted.
func IsInterrupted(problem string) bool { return strings.HasPrefix(problem, interruptedPrefix) }
