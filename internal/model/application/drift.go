package application

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Fingerprint identifies the containers and volumes of a pod template. Scaling, stopping and restarting do not change it.
// Whoever can read a record can also read its workloads, so the fingerprint needs no key.
func Fingerprint(template *corev1.PodTemplateSpec) string {
	spec := template.Spec
	encoded, _ := json.Marshal([]any{spec.InitContainers, spec.Containers, spec.Volumes}) // These types always encode.
	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:8])
}

// Observed is the present state of an object.
type Observed struct {
	// Missing is true only if the object is known not to exist.
	Missing bool
	// Fingerprint is that of a workload's pod template, or empty.
	Fingerprint string
}

// Difference is an object that is not as the application has deployed it.
type Difference struct {
	Object
	// Missing is false if the object was changed.
	Missing bool
}

// String describes the difference, as in "deployment/web is missing".
func (d Difference) String() string {
	name := strings.ToLower(d.Kind) + "/" + d.Name
	if d.Missing {
		return name + " is missing"
	}
	return name + " was changed"
}

// IsCurrent reports whether the last client that has deployed an application kept its record. index is the ConfigMap
// ID.IndexName, or nil.
func IsCurrent(index *corev1.ConfigMap) bool { return index != nil && index.Data[RecordedKey] != "" }

// Drift compares the record with the cluster. It finds nothing while a deployment is in progress, or after a client without
// records has deployed or removed the application. observe returns the zero value for an object that it cannot read.
func (r *Record) Drift(kind Kind, index *corev1.ConfigMap, observe func(Object) Observed) (drift []Difference) {
	newest := r.Newest()
	if newest == nil || newest.Outcome == "" || !IsCurrent(index) {
		return nil
	}
	for _, o := range r.Objects {
		now := observe(o)
		switch {
		case now.Missing:
			drift = append(drift, Difference{Object: o, Missing: true})
		case now.Fingerprint != "" && o.Fingerprint != "" && now.Fingerprint != o.Fingerprint:
			drift = append(drift, Difference{Object: o})
		}
	}
	if kind == Compose && r.isDown(drift) {
		return nil
	}
	return drift
}

// isDown reports whether a project is as `compose down` leaves it. A client without records may change neither the record nor
// the index when it runs that command. The volumes may stay, and a viewer cannot see the Secrets.
func (r *Record) isDown(drift []Difference) bool {
	remaining := map[Object]bool{}
	for _, o := range r.Objects {
		if o.Kind != "PersistentVolumeClaim" && o.Kind != "Secret" {
			remaining[o] = true
		}
	}
	hadService := false // Otherwise the deletion of a project's only workload would look the same.
	for _, d := range drift {
		if d.Missing {
			delete(remaining, d.Object)
			hadService = hadService || d.Kind == "Service"
		}
	}
	return hadService && len(remaining) == 0 && r.Owner.Client != Git
}
