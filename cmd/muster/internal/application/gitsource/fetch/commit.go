package fetch

import (
	"strconv"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
)

const (
	maxSubject = 200
	// timeBits keeps a commit's time within the years that JSON can encode.
	timeBits = 37
)

// Commit describes a downloaded commit.
type Commit struct {
	Revision
	// Subject is the first line of the message, and Author is a name without an email address. Both are truncated to
	// about 200 bytes, and have no control characters.
	Subject string
	Author  string
	// Time is the committer's time in UTC, or zero if it is invalid.
	Time time.Time
}

// commit returns a commit and the ID of its tree.
func (s *store) commit(revision Revision) (Commit, plumbing.Hash, error) {
	var tree plumbing.Hash
	o, err := s.find(plumbing.CommitObject, plumbing.NewHash(revision.Commit))
	if err != nil {
		return Commit{}, tree, errNoCommit(revision.Commit)
	}
	content, err := s.read(o)
	if err != nil {
		return Commit{}, tree, err
	}
	headers, message, _ := strings.Cut(string(content), "\n\n")
	subject, _, _ := strings.Cut(strings.TrimSpace(message), "\n")
	author, _, _ := strings.Cut(header(headers, "author"), "<")
	commit := Commit{
		Revision: revision,
		Subject:  oneLine(subject, maxSubject),
		Author:   oneLine(author, maxSubject),
		Time:     parseTime(header(headers, "committer")),
	}
	return commit, plumbing.NewHash(header(headers, "tree")), nil
}

// header returns the first value of a commit's header, as Git does.
func header(headers, name string) string {
	for line := range strings.SplitSeq(headers, "\n") {
		value, found := strings.CutPrefix(line, name+" ")
		if found {
			return value
		}
	}
	return ""
}

// parseTime parses "NAME <EMAIL> SECONDS ZONE".
func parseTime(signature string) time.Time {
	_, date, _ := strings.Cut(signature, "> ")
	digits, _, _ := strings.Cut(date, " ")
	seconds, err := strconv.ParseUint(digits, 10, timeBits)
	if err != nil {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0).UTC()
}
