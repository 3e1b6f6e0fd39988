// Package pressuretext parses the message of a node's DiskPressure condition, whose reason is always kubelet's.
package pressuretext

import "strings"

// Ended reports whether the disk has enough free space again, so that only the transition period keeps the condition true.
func Ended(message string) bool { return strings.Contains(message, " was free recently, ") }
