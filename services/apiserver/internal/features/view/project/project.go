// Package project has the pure rules that turn Compose projects, Git sources and Helm releases into applications.
package project

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Kind is the tool that manages a project.
type Kind string

// The kinds of projects.
const (
	Compose Kind = "compose"
	Git     Kind = "git"
	Helm    Kind = "helm"
	// Manifests are the objects of an inventory. The table of applications lists their workloads separately.
	Manifests Kind = "manifests"
)

// Title returns the kind's name for users, or "" for an unknown kind.
func (k Kind) Title() string {
	switch k {
	case Compose:
		return "Compose project"
	case Git:
		return "Git source"
	case Helm:
		return "Helm release"
	case Manifests:
		return "Manifests"
	}
	return ""
}

// Key identifies a project. The zero value is none.
type Key struct {
	Kind            Kind
	Namespace, Name string
}

// Reference returns the key as the API has it.
func (k Key) Reference() *viewv1.Reference {
	return &viewv1.Reference{Resource: string(k.Kind), Kind: k.Kind.Title(), Namespace: k.Namespace, Name: k.Name}
}

// Compare orders keys by namespace, name and kind.
func (k Key) Compare(other Key) int {
	return cmp.Or(cmp.Compare(k.Namespace, other.Namespace), cmp.Compare(k.Name, other.Name), cmp.Compare(k.Kind, other.Kind))
}

// Marks are what an object's labels and annotations say about its project.
type Marks struct {
	// Compose, Release and Source are the names of projects in the object's namespace. Source is set only for the source's
	// own objects, such as its runner.
	Compose, Release, Source string
	// Owner finds the Git source that deploys the object.
	Owner gitstatus.Owner
	// Stopped and OneOff describe a workload of a Compose project.
	Stopped, OneOff bool
}

// MarksOf returns nil for an object without marks. It ignores a release of another namespace, because the users of one
// namespace could otherwise add their workloads and URLs to the pages of others.
func MarksOf(obj metav1.Object) *Marks {
	m := Marks{Owner: gitstatus.OwnerOf(obj), Source: gitstatus.SourceOf(obj)}
	if composemeta.Managed(obj) {
		m.Compose = obj.GetLabels()[composemeta.ProjectLabel]
		m.Stopped = composemeta.Stopped(obj)
		m.OneOff = composemeta.OneOff(obj)
	}
	if application.IsRecord(obj) {
		m = marksOfRecord(obj)
	}
	if obj.GetAnnotations()[releaseNamespace] == obj.GetNamespace() {
		m.Release = obj.GetAnnotations()[releaseName]
	}
	if m == (Marks{}) {
		return nil
	}
	return new(m)
}

// marksOfRecord returns the marks of the objects that an application's record lists.
func marksOfRecord(obj metav1.Object) Marks {
	id, _ := application.IDOfRecord(obj.GetNamespace(), obj.GetName())
	if id.Kind == application.Compose {
		target := gitstatus.Target{Kind: gitstatus.Compose, Namespace: id.Namespace, Project: id.Name}
		return Marks{Compose: id.Name, Owner: target.Owner("")}
	}
	return Marks{Owner: gitstatus.Target{Inventory: id.Name}.Owner(id.Namespace)}
}

// Inventory returns the owner that the objects of an application of manifests name.
func (k Key) Inventory() gitstatus.Owner {
	return gitstatus.Target{Inventory: k.Name}.Owner(k.Namespace)
}

// Marker selects the objects that have the project's name. A source's targets have additional markers.
func (k Key) Marker() *viewv1.Marker {
	if k.Kind == Manifests {
		return &viewv1.Marker{Namespace: k.Namespace, Key: inventorymeta.Annotation, Value: k.Inventory().Inventory}
	}
	keys := map[Kind]string{Compose: composemeta.ProjectLabel, Git: gitstatus.Label, Helm: releaseName}
	return &viewv1.Marker{Namespace: k.Namespace, Key: keys[k.Kind], Value: k.Name}
}
