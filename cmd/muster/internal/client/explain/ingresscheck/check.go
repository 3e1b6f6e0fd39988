// Package ingresscheck implements `muster ingress check`, which reports how the Ingresses in manifest files
// would be served, without a cluster.
package ingresscheck

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/offline"
)

// Config says what to check.
type Config struct {
	// Paths are files and directories; "-" is Stdin.
	Paths []string
	Stdin io.Reader
	// Namespace is the default namespace.
	Namespace string
}

// Report holds the findings, in the order of the files.
type Report struct {
	Ingresses int        `json:"ingresses"`
	Subjects  []*Subject `json:"subjects,omitempty"`
}

// Subject is an object, or a file that cannot be read.
type Subject struct {
	Name string `json:"name"`
	// Warnings describe what will not work, and Notes what works differently.
	Warnings []string `json:"warnings,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// checker gathers a report.
type checker struct {
	Report
	now       time.Time
	cluster   *offline.Cluster
	ingresses map[*networkingv1.Ingress]*Subject
}

// Check reads the files. Referenced objects that are in no file are assumed to exist in the cluster.
func Check(ctx context.Context, cfg Config) (*Report, error) {
	c := &checker{now: time.Now(), cluster: offline.New(), ingresses: map[*networkingv1.Ingress]*Subject{}}
	for _, path := range cfg.Paths {
		files, err := files(path)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			manifests, err := manifest.Source{Paths: []string{file}, Stdin: cfg.Stdin, Lenient: true}.Read(ctx)
			if err != nil && (file == path || hasIngress(file)) {
				c.subject(file).warn("cannot be parsed (render templates first): %v", err)
			}
			for _, m := range manifests {
				c.add(m, cfg.Namespace)
			}
		}
	}
	c.evaluate()
	return &c.Report, nil
}

func (c *checker) subject(name string) *Subject {
	c.Subjects = append(c.Subjects, &Subject{Name: name})
	return c.Subjects[len(c.Subjects)-1]
}

func (s *Subject) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// add assumes that an unparsable object other than an Ingress, such as a Secret with placeholders, exists in
// the cluster.
func (c *checker) add(m manifest.Manifest, namespace string) {
	name := m.From + ": " + m.String()
	obj, err := c.cluster.Add(m.JSON, namespace)
	// A group without a dot cannot belong to a CRD, so it is obsolete or mistyped.
	if strings.EqualFold(m.Kind, "Ingress") && (m.Group == networkingv1.GroupName || !strings.Contains(m.Group, ".")) {
		c.Ingresses++
		if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) && wrong.Type.Kind() == reflect.String {
			c.subject(name).warn("%s is a %s, but must be a string: put the value in quotes", wrong.Field, wrong.Value)
		} else if err != nil {
			c.subject(name).warn("%v", err)
		} else if obj == nil {
			c.subject(name).warn("%s %s is not supported: use networking.k8s.io/v1 Ingress", m.GroupVersion(), m.Kind)
		}
	}
	switch obj := obj.(type) {
	case *networkingv1.Ingress:
		obj.Status = networkingv1.IngressStatus{}             // written by the controller that is being replaced
		obj.CreationTimestamp.Time = cmp.Or(m.Created, c.now) // an Ingress that is not created yet will be the newest
		c.ingresses[obj] = c.subject(name)
		strict := json.NewDecoder(bytes.NewReader(m.JSON))
		strict.DisallowUnknownFields()
		if err := strict.Decode(&networkingv1.Ingress{}); err != nil {
			c.ingresses[obj].warn("%s: check its spelling and indentation", strings.TrimPrefix(err.Error(), "json: "))
		}
	case *corev1.ConfigMap:
		if obj.Labels["app.kubernetes.io/name"] == "ingress-nginx" && len(obj.Data) > 0 {
			c.subject(name).warn("ingress-nginx's global settings are ignored (%s): set the ones that you need as annotations on each Ingress, especially allow lists and authentication",
				strings.Join(slices.Sorted(maps.Keys(obj.Data)), ", "))
		}
	}
}

// evaluate ignores the classes of other controllers, which are being replaced.
func (c *checker) evaluate() {
	classes := slices.DeleteFunc(c.cluster.Classes, func(class *networkingv1.IngressClass) bool { return class.Spec.Controller != ingressclass.Controller })
	for ing, s := range c.ingresses {
		if !ingressclass.Ours(ing, classes) {
			s.warn("the class %q is served only if an IngressClass with that name has the controller %s, and then shares its addresses with all other classes", ingressclass.Of(ing), ingressclass.Controller)
		}
	}
	_, findings := c.cluster.Translate()
	for _, f := range findings {
		switch s := c.ingresses[f.Ingress]; {
		case f.Note:
			s.Notes = append(s.Notes, f.Message)
		case !f.Missing:
			s.Warnings = append(s.Warnings, f.Message)
		}
	}
}

// Warnings returns the total number of warnings.
func (r *Report) Warnings() (n int) {
	for _, s := range r.Subjects {
		n += len(s.Warnings)
	}
	return n
}

// String formats the report for the terminal.
func (r *Report) String() string {
	var out strings.Builder
	notes := 0
	for _, s := range r.Subjects {
		if len(s.Warnings)+len(s.Notes) > 0 {
			fmt.Fprintln(&out, s.Name)
		}
		for _, text := range s.Warnings {
			fmt.Fprintln(&out, "  warning:", text)
		}
		for _, text := range s.Notes {
			fmt.Fprintln(&out, "  note:", text)
		}
		notes += len(s.Notes)
	}
	fmt.Fprintf(&out, "Ingresses: %d, warnings: %d, notes: %d\n", r.Ingresses, r.Warnings(), notes)
	return out.String()
}
