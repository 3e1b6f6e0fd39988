// Package filesimage names the images that carry a user's files to the nodes. Such an image has no tag, and is
// private to its namespace: see buildimage.Owner.
package filesimage

import "path"

// Content is the path of the user's directory or file in the image.
const Content = "content"

// Repository returns the repository in the built-in registry for a namespace's files with a name.
func Repository(namespace, name string) string {
	return "muster.internal/" + namespace + "/files/" + name
}

// Is reports whether a reference names such an image.
func Is(reference string) bool { return InNamespace(reference, "*") }

// InNamespace reports whether a reference names such an image of a namespace.
func InNamespace(reference, namespace string) bool {
	matches, _ := path.Match(Repository(namespace, "*"), reference) // A namespace has no special characters.
	return matches
}
