package clientinfo

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	gitProduct = " git-source/"

	// The reasons for a deploy.
	newCommit = "commit"
	newImage  = "image"

	// The lengths of a commit's ID in hexadecimal.
	sha1Length   = 40
	sha256Length = 64
)

// Git is the commit that the runner of a Git source deploys.
type Git struct {
	// Namespace and Source name the source.
	Namespace, Source string
	// Commit is the commit's full ID, in hexadecimal.
	Commit string
	// ImageUpdate is set if the commit is deployed again because an image's tag has moved.
	ImageUpdate bool
}

// NewGitCommand is like NewCommand, and also attributes the calls to a commit. Unlike an annotation, that covers
// deletions, and changes no object. The server ignores the commit unless the user is a ServiceAccount in the source's
// namespace.
func NewGitCommand(userAgent string, git Git) string {
	reason := newCommit
	if git.ImageUpdate {
		reason = newImage
	}
	return NewCommand(userAgent) + gitProduct + strings.Join([]string{git.Namespace, git.Source, git.Commit, reason}, "+")
}

// parseGit returns the zero value unless every part is valid, which also limits the size.
func parseGit(userAgent string) Git {
	_, rest, found := strings.Cut(userAgent, gitProduct)
	if !found {
		return Git{}
	}
	value, _, _ := strings.Cut(rest, " ")
	parts := strings.SplitN(value, "+", 4)
	if len(parts) < 4 || !isName(parts[0]) || !isName(parts[1]) || !isCommit(parts[2]) {
		return Git{}
	}
	return Git{Namespace: parts[0], Source: parts[1], Commit: parts[2], ImageUpdate: parts[3] == newImage}
}

func isName(name string) bool { return len(validation.IsDNS1123Label(name)) == 0 }

func isCommit(id string) bool {
	return (len(id) == sha1Length || len(id) == sha256Length) && strings.Trim(id, "0123456789abcdef") == ""
}
