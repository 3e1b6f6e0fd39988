// Package completion keeps the finished work of Deployments and DaemonSets from running again.
//
// A workload's controller records on the workload what its pods have completed. A pod that replaces such a pod is
// created with that result in its status, so controllers, agents and clients see an ordinary completed pod. Work is
// identified by its pod template: nothing has to be cleared to run it again, so no client races with the controller.
package completion

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// Annotation holds a workload's Record. ReplicaSets have a copy.
const Annotation = "muster.io/completed"

const (
	// maxTemplates covers the current revision and the default revisionHistoryLimit.
	maxTemplates = 11
	// maxBytes is half of the limit on an object's annotations, and is enough for about 1,000 nodes.
	maxBytes = 128 << 10
)

// Run is the finished work of one pod template.
type Run struct {
	// Template is a result of Hash.
	Template string `json:"template"`
	// Node is set for a DaemonSet, which finishes on each node separately.
	Node     string `json:"node,omitempty"`
	Replicas int    `json:"replicas"`
	// Containers is empty if the pods have completed. Otherwise their other containers keep running.
	Containers []string    `json:"containers,omitempty"`
	FinishedAt metav1.Time `json:"finishedAt"`
}

// Record lists a workload's runs, newest first.
type Record []Run

// Applies reports whether the pods of a template keep their completion.
func Applies(template *metav1.ObjectMeta) bool {
	return dockercompat.Enabled(template.Annotations, dockercompat.KeepCompleted)
}

// Hash identifies the work of a template. A restart does not change it.
func Hash(template *corev1.PodTemplateSpec) string {
	work := corev1.PodTemplateSpec{Spec: template.Spec,
		Labels:      maps.Clone(template.Labels),
		Annotations: maps.Clone(template.Annotations)}
	delete(work.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
	delete(work.Annotations, "kubectl.kubernetes.io/restartedAt")
	sum := sha256.Sum256([]byte(encode(work)))
	return hex.EncodeToString(sum[:8])
}

// Of returns a workload's record. An invalid record is empty, and the controller replaces it.
func Of(workload metav1.Object) Record {
	text := workload.GetAnnotations()[Annotation]
	if text == "" {
		return nil
	}
	var record Record
	if bounded.UnmarshalJSON([]byte(text), &record) != nil {
		return nil
	}
	return record
}

// For returns the runs of one template.
func (r Record) For(template *corev1.PodTemplateSpec) Record {
	if len(r) == 0 || !Applies(&template.ObjectMeta) {
		return nil
	}
	hash := Hash(template)
	return slices.DeleteFunc(slices.Clone(r), func(run Run) bool { return run.Template != hash })
}

// Finished reports whether any pod of a template is recorded as completed, with all its containers.
func Finished(workload metav1.Object, template *corev1.PodTemplateSpec) bool {
	return slices.ContainsFunc(Of(workload).For(template), func(run Run) bool { return len(run.Containers) == 0 })
}

// Observe returns the record, updated with the pods of a template. node is empty for a Deployment.
//
// Work has finished only if all replicas have completed it. While one replica runs, replacing another repeats nothing,
// whereas a record would keep a server with several replicas from ever returning to its full size.
func (r Record) Observe(hash, node string, replicas int, pods []*corev1.Pod) Record {
	same := func(run Run) bool { return run.Template == hash && run.Node == node }
	run, running := Result(pods)
	if running {
		return slices.DeleteFunc(r, same)
	}
	if replicas == 0 || run.Replicas < replicas {
		return r
	}
	run.Template, run.Node, run.Replicas = hash, node, replicas
	if i := slices.IndexFunc(r, same); i >= 0 && r[i].Replicas >= replicas && slices.Equal(r[i].Containers, run.Containers) {
		return r
	}
	next := append(Record{run}, slices.DeleteFunc(r, same)...)
	return next.bounded()
}

// bounded drops the oldest templates. If the newest template alone is too large, it drops the newest run, because
// the controller would add any other run again.
func (r Record) bounded() Record {
	for {
		templates := sets.New[string]()
		oldest, size := "", 0
		for _, run := range r {
			if !templates.Has(run.Template) {
				oldest = run.Template
			}
			templates.Insert(run.Template)
			size += run.size()
		}
		switch {
		case len(templates) <= maxTemplates && size <= maxBytes:
			return r
		case len(templates) == 1:
			return r[1:]
		}
		r = slices.DeleteFunc(r, func(run Run) bool { return run.Template == oldest })
	}
}

// size is an upper bound of the run's length in JSON.
func (run Run) size() int {
	const fixedFields = 116
	size := fixedFields + len(run.Node)
	for _, name := range run.Containers {
		size += len(name) + len(`"",`)
	}
	return size
}

// String returns the value of Annotation. An empty record has a value, so that it overwrites its copies.
func (r Record) String() string { return encode(append(Record{}, r...)) }

func encode(value any) string {
	text, _ := json.Marshal(value) // These types always encode.
	return string(text)
}
