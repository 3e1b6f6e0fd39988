package application

import (
	"strings"
)

// Verb is what a revision does to a service or an object.
type Verb string

// The verbs.
const (
	Added   Verb = "added"
	Changed Verb = "changed"
	Removed Verb = "removed"
)

// Change is the difference of one service, or of one other object, between two revisions.
type Change struct {
	// Subject is the name of a service, or KIND/NAME.
	Subject string `json:"subject"`
	Verb    Verb   `json:"verb"`
	// Before and After are set if the image differs.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
	// Command is true if a command or its arguments differ.
	Command bool `json:"command,omitempty"`
	// Variables has the names of the variables that were added, changed or removed.
	Variables []string `json:"variables,omitempty"`
}

// String describes the change in one line, such as "web: image nginx:1.27 → nginx:1.28; variables API_KEY".
func (c Change) String() string {
	var parts []string
	if c.Verb != Changed {
		parts = append(parts, string(c.Verb))
	}
	switch {
	case c.Before != "" && c.After != "":
		parts = append(parts, "image "+ShortImage(c.Before)+" → "+ShortImage(c.After))
	case c.After != "":
		parts = append(parts, "image "+ShortImage(c.After))
	}
	if c.Command {
		parts = append(parts, "command")
	}
	if len(c.Variables) > 0 {
		parts = append(parts, "variables "+strings.Join(c.Variables, ", "))
	}
	if len(parts) == 0 {
		parts = append(parts, string(Changed))
	}
	return c.Subject + ": " + strings.Join(parts, "; ")
}

// ShortImage abbreviates the digests in a list of image references.
func ShortImage(references string) string {
	const shown = 12
	var short []string
	for reference := range strings.SplitSeq(references, ", ") {
		if name, digest, hasDigest := strings.Cut(reference, "@sha256:"); hasDigest {
			reference = name + "@" + digest[:min(len(digest), shown)]
		}
		short = append(short, reference)
	}
	return strings.Join(short, ", ")
}
