// Package buildimage names the images that `muster compose` builds. Each build has a generated tag, which only saves a
// repeated upload: pods name the image's digest.
package buildimage

import "strings"

// Registry is the registry in the names of built images. The domain is private, so only the built-in registry has them.
const Registry = "muster.internal"

// idLength is the length of a builder's image ID.
const idLength = 64

// IsTag reports whether a tag of a repository is generated. Such a tag is the builder's ID of the image.
func IsTag(repository, tag string) bool {
	isID := len(tag) == idLength && strings.Trim(tag, "0123456789abcdef") == ""
	return isID && strings.HasPrefix(repository, Registry+"/")
}
