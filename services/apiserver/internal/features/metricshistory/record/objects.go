// Package record derives the series that a server records from the cluster's state and from the process's
// own metrics. It does no I/O.
package record

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Add receives one sample.
type Add func(labels.Labels, float64)

type sample struct {
	labels labels.Labels
	value  float64
}

// Objects produces kube-state-metrics' series. It visits only the namespaces in which a kind has changed, and
// decodes only the changed objects. The zero value is ready for use by one goroutine.
type Objects struct {
	groups map[state.Key]*group // by resource and namespace
}

// group holds the samples of one kind in one namespace.
type group struct {
	mark    state.Mark
	objects map[string]object
	samples []sample // of all objects; those with equal labels are added up
}

type object struct {
	revision uint64
	samples  []sample
}

// Sample adds the samples of all objects in the view. An object that cannot be decoded is skipped, and
// reported once.
func (o *Objects) Sample(view state.View, add Add) error {
	namespaces := []string{}
	for e := range view.List("namespaces", "") {
		namespaces = append(namespaces, e.Key.Name)
	}
	var errs []error
	next := make(map[state.Key]*group, len(o.groups))
	for _, k := range kinds {
		within := namespaces
		if k.clusterScoped {
			within = []string{""}
		}
		for _, namespace := range within {
			key, mark := state.Key{Resource: k.resource, Namespace: namespace}, view.Mark(k.resource, namespace)
			if mark == (state.Mark{}) {
				continue
			}
			g := o.groups[key]
			if g == nil {
				g = &group{}
			}
			if g.mark != mark {
				errs = append(errs, g.update(view, k, namespace))
				g.mark = mark
			}
			next[key] = g
			for _, s := range g.samples {
				add(s.labels, s.value)
			}
		}
	}
	o.groups = next
	return errors.Join(errs...)
}

// FormerPlacement adds the placement of a deleted pod with the value 0. A batch keeps the first of two samples, so
// it must follow Sample.
func FormerPlacement(deleted *state.Entry, add Add) {
	var p corev1.Pod
	if p.Unmarshal(deleted.Value()) == nil && p.Spec.NodeName != "" {
		w := &writer{base: []string{"namespace", deleted.Key.Namespace}}
		pod(w, &p)
		add(w.samples[0].labels, 0)
	}
}

func (g *group) update(view state.View, k kind, namespace string) (failure error) {
	before, positions := g.objects, make(map[uint64]int, len(g.samples))
	g.objects, g.samples = make(map[string]object, len(before)), make([]sample, 0, len(g.samples))
	w := &writer{prefix: k.prefix}
	var value []byte
	for e := range view.List(k.resource, namespace) {
		obj := before[e.Key.Name]
		if obj.revision != e.ModRevision {
			w.base, w.samples = append(w.base[:0], "job", "kube-state-metrics", "namespace", namespace, k.label, e.Key.Name), w.samples[:0]
			value = e.AppendValue(value[:0])
			if err := k.write(w, value); err != nil {
				failure = fmt.Errorf("decode %s: %w", e.Key, err)
			}
			obj = object{e.ModRevision, slices.Clone(w.samples)}
		}
		g.objects[e.Key.Name] = obj
		for _, s := range obj.samples {
			hash := s.labels.Hash()
			if i, ok := positions[hash]; ok {
				g.samples[i].value += s.value
				continue
			}
			positions[hash] = len(g.samples)
			g.samples = append(g.samples, s)
		}
	}
	return failure
}

// maxValueLength bounds a label value, in bytes. Object names fit, but some status fields have no limit.
const maxValueLength = 253

// writer collects the samples of one object.
type writer struct {
	prefix  string   // of the metric names
	base    []string // label names and values of all samples
	samples []sample

	// These are reused for the next object.
	selected []byte
	decoded  any
	labels   labels.Builder
}

// add appends a sample. Labels with empty values are omitted.
func (w *writer) add(name string, value float64, pairs ...string) {
	w.labels.Reset(labels.EmptyLabels())
	b := w.labels.Set("__name__", w.prefix+name)
	for _, list := range [][]string{w.base, pairs} {
		for i := 0; i < len(list); i += 2 {
			b.Set(list[i], clip.Bytes(list[i+1], maxValueLength))
		}
	}
	w.samples = append(w.samples, sample{b.Labels(), value})
}
