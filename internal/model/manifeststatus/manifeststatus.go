// Package manifeststatus defines the ConfigMap in which a server reports on its manifests directory.
package manifeststatus

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/bounded"
)

// Namespace contains the ConfigMaps.
const Namespace = metav1.NamespaceSystem

const directoryKey, filesKey = "directory", "files"

// Name returns the name of a server's ConfigMap.
func Name(server string) string { return "muster-manifests-" + server }

// Status is the state of one server's directory.
type Status struct {
	Directory string
	// Files are keyed by their paths relative to Directory. A directory is listed only if it has an error.
	Files map[string]File
}

// File is the state of one file.
type File struct {
	// Objects counts the objects in the file, and Applied those that the cluster has accepted.
	Objects int `json:"objects"`
	Applied int `json:"applied"`
	// Digest identifies the file's objects, apart from the content of Secrets. It is empty for an unreadable file.
	Digest string `json:"digest,omitempty"`
	// Error is the first error, with its position.
	Error string `json:"error,omitempty"`
	// Since is when the file began to fail, or else when Digest last changed.
	Since time.Time `json:"since"`
}

// Data returns the data of the ConfigMap.
func (s Status) Data() (map[string]string, error) {
	files, err := yaml.Marshal(s.Files)
	return map[string]string{directoryKey: s.Directory, filesKey: string(files)}, err
}

// Of reads a ConfigMap. The status has no files if the ConfigMap is nil or malformed.
func Of(configMap *corev1.ConfigMap) (s Status) {
	if configMap == nil || bounded.UnmarshalYAML([]byte(configMap.Data[filesKey]), &s.Files) != nil {
		return Status{}
	}
	s.Directory = configMap.Data[directoryKey]
	return s
}
