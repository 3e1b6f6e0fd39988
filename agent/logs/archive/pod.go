package archive

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/logquery"
	"github.com/musterhq/muster/internal/model/workload"
)

// recordName is the file in a pod's directory that describes the pod.
const recordName = "pod.json"

// pod is what queries select pods by. It is immutable, and its JSON encoding is the pod's record.
type pod struct {
	logs.Pod
	// Created is zero if the pod was deleted before the archive saw it.
	Created time.Time
	Labels  map[string]string
	// Owners are the top controller and, if there is one, the direct controller.
	Owners []owner
}

type owner struct{ Kind, Name string }

func describe(p *corev1.Pod) *pod {
	kind, name := workload.Of(p)
	out := &pod{
		Namespace: p.Namespace, Name: p.Name, UID: string(p.UID),
		Created: p.CreationTimestamp.Time, Labels: p.Labels, Owners: []owner{{kind, name}},
	}
	if ref := metav1.GetControllerOfNoCopy(p); ref != nil {
		out.Owners = append(out.Owners, owner{ref.Kind, ref.Name})
	}
	return out
}

func (p *pod) matches(q *logquery.Query, createdSince time.Time) bool {
	owned := q.GetWorkload() == ""
	for _, o := range p.Owners {
		owned = owned || (o.Name == q.GetWorkload() && strings.EqualFold(o.Kind, q.GetWorkloadKind()))
	}
	return owned && p.Namespace == q.GetNamespace() && !p.Created.Before(createdSince) &&
		(q.GetPod() == "" || p.Name == q.GetPod()) && q.Selector.Matches(labels.Set(p.Labels))
}

// Observe is the handler of an informer for the node's pods. It records each pod before the pod has logs,
// because the pod may be deleted while the agent is stopped.
func (a *Archive) Observe(old, new *corev1.Pod) {
	if old != nil && new != nil && old.UID == new.UID && maps.Equal(old.Labels, new.Labels) && len(new.OwnerReferences) <= len(old.OwnerReferences) {
		return // A pod that is only orphaned stays with its former workload.
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if old != nil {
		delete(a.pods, string(old.UID))
	}
	if new == nil {
		return
	}
	p := describe(new)
	a.pods[p.UID] = p
	for s := range a.searches {
		s.offer(p)
	}
	if a.enabled() {
		a.report(a.writeRecord(p))
	}
}

// writeRecord needs a.mu. It does not sync, because the record of an existing pod is written again at the
// agent's next start.
func (a *Archive) writeRecord(p *pod) error {
	content, err := json.Marshal(p)
	if err != nil {
		return err
	}
	path := filepath.Join(a.podDir(p.Pod), recordName)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := durable.ReplaceFileNoSync(path, content, 0o600); err != nil {
		return err
	}
	a.packed += cost(int64(len(content)))
	if a.packed > a.cfg.MaxBytes {
		a.signal()
	}
	return nil
}

func readRecord(dir string) (*pod, error) {
	content, err := os.ReadFile(filepath.Join(dir, recordName))
	if err != nil {
		return nil, err
	}
	p := new(pod)
	return p, json.Unmarshal(content, p)
}

// ended reports whether a pod can get no more logs. It needs a.mu.
func (a *Archive) ended(p logs.Pod) bool {
	if a.pods[p.UID] != nil {
		return false
	}
	_, err := os.Lstat(a.cfg.Live.Container(p, ""))
	return err != nil
}
