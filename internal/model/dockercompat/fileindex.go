package dockercompat

import (
	"encoding/json"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// maxIndexItems limits the files that one Secret can create on a node.
const maxIndexItems = 1000

// FileIndex is the value of LiveFiles.
type FileIndex struct {
	// Items replace the items of each volume that mounts the Secret. Without items, the volume has no files.
	Items []corev1.KeyToPath `json:"items"`
	// Owner, unless it is nil, replaces the owner from Options.FileOwners.
	Owner *Owner `json:"owner,omitempty"`
	// KeepChanged leaves a file of Options.SeededFiles as it is, if a container has changed the file.
	KeepChanged bool `json:"keepChanged,omitempty"`
}

// Encode returns the value of LiveFiles. Equal indexes have the same value.
func (i FileIndex) Encode() string {
	text, _ := json.Marshal(i) // These types always have a JSON form.
	return string(text)
}

// IndexOf returns a Secret's index, or nil without the annotation LiveFiles.
func IndexOf(secret *corev1.Secret) (*FileIndex, error) {
	text, ok := secret.Annotations[LiveFiles]
	if !ok {
		return nil, nil
	}
	index := &FileIndex{}
	err := bounded.UnmarshalJSONStrict([]byte(text), index)
	if err == nil {
		err = index.validate()
	}
	if err != nil {
		return nil, fmt.Errorf("secret %q has an invalid annotation %s: %s", secret.Name, LiveFiles, short(err.Error()))
	}
	return index, nil
}

func (i FileIndex) validate() error {
	if len(i.Items) > maxIndexItems {
		return fmt.Errorf("it has more than %d items", maxIndexItems)
	}
	for _, item := range i.Items {
		clean := path.Clean(item.Path)
		if !filepath.IsLocal(item.Path) || clean == "." || strings.HasPrefix(clean, "..") {
			return fmt.Errorf("the path %q is not within the volume", item.Path)
		}
	}
	if i.Owner != nil && (i.Owner.UID < 0 || i.Owner.GID < 0 || max(i.Owner.UID, i.Owner.GID) >= 1<<31) {
		return fmt.Errorf("the owner %d:%d is out of range", i.Owner.UID, i.Owner.GID)
	}
	return nil
}
