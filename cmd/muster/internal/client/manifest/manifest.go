// Package manifest reads Kubernetes manifests in YAML or JSON from files, directories and URLs. It expands
// multi-document files and lists, and records the source position of each object.
package manifest

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/rand"
	kjson "sigs.k8s.io/json"
)

// Manifest is one object from a manifest file.
type Manifest struct {
	schema.GroupVersionKind
	Namespace, Name string
	// Prefix is metadata.generateName, if Name is empty.
	Prefix string
	// JSON is the object converted to JSON.
	JSON []byte
	// Created is the creation time of an object that was exported from a cluster, and zero otherwise.
	Created time.Time
	// From is the source position, such as "web.yaml:14".
	From string
}

// String names the object as kubectl does: "deployment.apps/web".
func (m Manifest) String() string {
	kind := strings.ToLower(m.Kind)
	if m.Group != "" {
		kind += "." + m.Group
	}
	return kind + "/" + m.Name
}

// SetNamespace sets the object's namespace, or removes it if namespace is "".
func (m *Manifest) SetNamespace(namespace string) error {
	m.Namespace = namespace
	return m.changeMetadata(func(metadata map[string]json.RawMessage) error {
		delete(metadata, "namespace")
		if namespace == "" {
			return nil
		}
		var err error
		metadata["namespace"], err = json.Marshal(namespace)
		return err
	})
}

// MakeName generates a name from Prefix.
func (m *Manifest) MakeName() error {
	m.Name = m.Prefix + rand.String(5) // as the API server does
	return m.changeMetadata(func(metadata map[string]json.RawMessage) error {
		delete(metadata, "generateName")
		var err error
		metadata["name"], err = json.Marshal(m.Name)
		return err
	})
}

// serverFields are metadata fields that only the server sets. kubectl get -o yaml prints them, and
// resourceVersion and uid would cause a conflict once the object has changed.
var serverFields = []string{"resourceVersion", "uid", "managedFields", "creationTimestamp", "generation", "selfLink"}

// dropServerFields makes an exported object safe to apply repeatedly.
func (m *Manifest) dropServerFields() error {
	return m.changeMetadata(func(metadata map[string]json.RawMessage) error {
		for _, name := range serverFields {
			delete(metadata, name)
		}
		return nil
	})
}

func (m *Manifest) changeMetadata(change func(map[string]json.RawMessage) error) error {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(m.JSON, &object); err != nil {
		return fmt.Errorf("%s: %w", m.From, err)
	}
	metadata := map[string]json.RawMessage{}
	if err := json.Unmarshal(object["metadata"], &metadata); err != nil {
		return fmt.Errorf("%s: metadata: %w", m.From, err)
	}
	err := change(metadata)
	if err != nil {
		return err
	}
	if object["metadata"], err = json.Marshal(metadata); err != nil {
		return err
	}
	m.JSON, err = json.Marshal(object)
	return err
}

// head holds the fields that all objects and lists share.
type head struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name         string `json:"name"`
		GenerateName string `json:"generateName"`
		Namespace    string `json:"namespace"`
		UID          string `json:"uid"`
		Version      string `json:"resourceVersion"`
		Created      any    `json:"creationTimestamp"` // the server reports an invalid time
	} `json:"metadata"`
	Items []json.RawMessage `json:"items"`
	// Services and Include identify a Compose file.
	Services json.RawMessage `json:"services"`
	Include  json.RawMessage `json:"include"`
}

// typed adds apiVersion and kind to a list item. API responses set them only on the list.
func (h head) typed(item json.RawMessage) json.RawMessage {
	kind := strings.TrimSuffix(h.Kind, "List")
	var object map[string]json.RawMessage
	if kind == "" || json.Unmarshal(item, &object) != nil || object == nil || object["apiVersion"] != nil || object["kind"] != nil {
		return item
	}
	object["apiVersion"], _ = json.Marshal(h.APIVersion)
	object["kind"], _ = json.Marshal(kind)
	out, err := json.Marshal(object)
	if err != nil {
		return item
	}
	return out
}

// parse returns the objects of a document: one, or those of a list.
func parse(raw []byte, from string) ([]Manifest, error) {
	var h head
	if err := kjson.UnmarshalCaseSensitivePreserveInts(raw, &h); err != nil { // as the API server does
		return nil, fmt.Errorf("%s: not a Kubernetes object: %w", from, err)
	}
	if h.Kind == "" && (h.Services != nil || h.Include != nil) {
		return nil, fmt.Errorf("%s: this is a Compose file: deploy it with `muster compose -f FILE up`", from)
	}
	if h.APIVersion == "" || h.Kind == "" {
		return nil, fmt.Errorf("%s: not a Kubernetes object: apiVersion and kind are required", from)
	}
	if strings.HasPrefix(h.APIVersion, sopsValue) {
		return nil, ciphertextError(from)
	}
	gv, err := schema.ParseGroupVersion(h.APIVersion)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	if gv.Version == "" {
		return nil, fmt.Errorf("%s: apiVersion %q has no version", from, h.APIVersion)
	}
	if strings.HasSuffix(h.Kind, "List") && h.Metadata.Name == "" {
		var out []Manifest
		for i, item := range h.Items {
			some, err := parse(h.typed(item), fmt.Sprintf("%s, item %d", from, i+1))
			if err != nil {
				return nil, err
			}
			out = append(out, some...)
		}
		return out, nil
	}
	m := Manifest{GroupVersionKind: gv.WithKind(h.Kind), Namespace: h.Metadata.Namespace, Name: h.Metadata.Name, JSON: raw, From: from}
	if err := m.rejectCiphertext(); err != nil {
		return nil, err
	}
	switch {
	case m.Name == "" && h.Metadata.GenerateName != "":
		m.Prefix = h.Metadata.GenerateName
	case m.Name == "":
		return nil, fmt.Errorf("%s: %s has no metadata.name", from, h.Kind)
	}
	if text, ok := h.Metadata.Created.(string); ok {
		m.Created, _ = time.Parse(time.RFC3339, text)
	}
	if h.Metadata.UID != "" || h.Metadata.Version != "" {
		if err := m.dropServerFields(); err != nil {
			return nil, err
		}
	}
	return []Manifest{m}, nil
}
