// Package buildimage names the images that `muster compose` builds. Each build has a generated tag, which only saves a
// repeated upload: pods name the image's digest. Such an image belongs to the namespace in its name.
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

// Owner returns the namespace that an image or a repository belongs to. The images under muster.internal/NAMESPACE/ are
// private: they have a project's code and mounted directories. Every other image is shared by the cluster.
//
// Each spelling of the host counts, in any case and with a port or a trailing dot. So does HOST/muster.internal/NAMESPACE/,
// because a server's own address and a mirror serve the same image under that name. The reference is not validated.
func Owner(reference string) (namespace string, private bool) {
	host, path, _ := strings.Cut(reference, "/")
	if !isRegistry(host) {
		host, path, _ = strings.Cut(path, "/")
	}
	namespace, _, hasName := strings.Cut(path, "/")
	if !isRegistry(host) || !hasName {
		return "", false
	}
	return namespace, true
}

func isRegistry(host string) bool {
	host, _, _ = strings.Cut(host, ":")
	return strings.EqualFold(strings.TrimRight(host, "."), Registry)
}
