package cause

import "github.com/musterhq/muster/internal/model/finding"

// OfDial returns the fault of a connection that an agent has tested for `muster explain`, or "". Agents
// report the fault only as text.
func OfDial(message string) finding.Fault {
	switch message {
	case "no answer":
		return finding.NoResponse
	case "connection refused":
		return finding.ConnectionRefused
	}
	return ""
}
