// Package serieslimit recognizes an exceeded query limit in the errors of v0.4.0's SeriesService, which have no
// status details.
package serieslimit

import "strings"

// IsExceeded reports whether the message of a ResourceExhausted status is about a limit of the metrics history.
func IsExceeded(message string) bool {
	return strings.HasPrefix(message, "metrics history limit exceeded")
}
