package settings

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/bounded"
)

// The settings are in two ConfigMaps, each with a Secret of the same name for the secret keys.
const (
	Namespace = metav1.NamespaceSystem
	// Name is the name of the objects with an administrator's values.
	Name = "muster-settings"
	// FilesName is the name of the objects in which the servers record their own flags.
	FilesName = "muster-server-settings"
)

// serverPrefix begins the key of a server's record in the ConfigMap FilesName.
const serverPrefix = "server."

// CheckLevel returns an error if a cluster at a feature level cannot store one of the values.
func CheckLevel(current uint32, values Values) error {
	const remedy = "upgrade all servers, and run `muster upgrade confirm`"
	for _, key := range Keys() {
		if key.Level > current && values.Has(key.Name) {
			return fmt.Errorf("the setting %s needs feature level %d, but the cluster is at level %d: %s", key.Name, key.Level, current, remedy)
		}
	}
	return nil
}

// At returns the values that a cluster at a feature level can store.
func (v Values) At(current uint32) Values {
	storable := maps.Clone(v)
	for _, key := range Keys() {
		if key.Level > current {
			delete(storable, key.Name)
		}
	}
	return storable
}

// Stored is what the cluster stores about its settings.
type Stored struct {
	// Set has an administrator's values.
	Set Values
	// Copied has the values on which the servers' flags agreed.
	Copied Values
	// Servers has the record of each server, by name.
	Servers map[string]Server
}

// Server is what a server records about itself.
type Server struct {
	// Installation changes when a machine is reinstalled under the same name.
	Installation string `json:"installation"`
	// Flags has the server's own values. The value of a file is the digest of its content.
	Flags Values `json:"flags,omitempty"`
	// Failures says for each key why the server cannot apply the cluster's value.
	Failures map[string]string `json:"failures,omitempty"`
}

// Objects are the ConfigMap and the Secret with one name. Either may be nil.
type Objects struct {
	ConfigMap *corev1.ConfigMap
	Secret    *corev1.Secret
}

// Values returns the entries of both objects.
func (o Objects) Values() Values {
	values := Values{}
	if o.ConfigMap != nil {
		maps.Copy(values, o.ConfigMap.Data)
	}
	if o.Secret != nil {
		for name, value := range o.Secret.Data {
			values[name] = string(value)
		}
	}
	return values
}

// Read decodes the objects Name and FilesName. A reader that may not read the Secrets gets no secret keys.
func Read(set, files Objects) Stored {
	s := Stored{Set: set.Values(), Copied: Values{}, Servers: map[string]Server{}}
	for name, value := range files.Values() {
		server, isRecord := strings.CutPrefix(name, serverPrefix)
		if !isRecord {
			s.Copied[name] = value
			continue
		}
		var record Server
		if bounded.UnmarshalJSON([]byte(value), &record) == nil { // The server replaces a damaged record.
			s.Servers[server] = record
		}
	}
	return s
}

// FileEntries returns the entries of the objects FilesName.
func (s Stored) FileEntries() Values {
	entries := Values{}
	maps.Copy(entries, s.Copied)
	for name, record := range s.Servers {
		encoded, _ := json.Marshal(record) // Strings cannot fail.
		entries[serverPrefix+name] = string(encoded)
	}
	return entries
}

// split divides entries between a ConfigMap and a Secret.
func (v Values) split() (public map[string]string, secret map[string][]byte) {
	public = map[string]string{}
	secret = map[string][]byte{}
	for name, value := range v {
		key, _ := Lookup(name)
		if key.Secret {
			secret[name] = []byte(value)
		} else {
			public[name] = value
		}
	}
	return public, secret
}

// Object is a ConfigMap or a Secret. An object without a resource version is new.
type Object interface {
	metav1.Object
	runtime.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// Write returns the objects to store, so that the ConfigMap and the Secret with a name have exactly these entries.
func (o Objects) Write(name string, entries Values) (changed []Object) {
	public, secret := entries.split()
	meta := metav1.ObjectMeta{Namespace: Namespace, Name: name}
	configMap := cmp.Or(o.ConfigMap, &corev1.ConfigMap{ObjectMeta: meta}).DeepCopy()
	if !maps.Equal(configMap.Data, public) {
		configMap.Data = public
		changed = append(changed, configMap)
	}
	stored := cmp.Or(o.Secret, &corev1.Secret{ObjectMeta: meta}).DeepCopy()
	if !maps.EqualFunc(stored.Data, secret, bytes.Equal) {
		stored.Data = secret
		changed = append(changed, stored)
	}
	return changed
}

// Update returns the objects to store for an administrator's change. An unset key also loses the value that was copied
// from the servers' flags.
func Update(own, files Objects, set Values, unset []string) []Object {
	return slices.Concat(own.Write(Name, own.Values().change(set.Normalized(), unset)), files.Write(FilesName, files.Values().change(nil, unset)))
}
