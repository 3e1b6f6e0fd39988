package gitstatus

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/inventorymeta"
)

// Owner links a target to its objects: an inventory or a Compose project, as NAMESPACE/NAME. The zero value is none.
type Owner struct{ Inventory, Project string }

// Owner returns what OwnerOf returns for the target's objects. namespace is the source's.
func (t Target) Owner(namespace string) Owner {
	switch {
	case t.Kind == Compose && t.Project != "":
		return Owner{Project: t.Namespace + "/" + t.Project}
	case t.Inventory != "":
		return Owner{Inventory: namespace + "/" + t.Inventory}
	}
	return Owner{}
}

// OwnerOf returns the inventory or the Compose project of an object.
func OwnerOf(obj metav1.Object) Owner {
	inventory := obj.GetAnnotations()[inventorymeta.Annotation]
	if inventory == "" && composemeta.Managed(obj) {
		return Owner{Project: obj.GetNamespace() + "/" + obj.GetLabels()[composemeta.ProjectLabel]}
	}
	return Owner{Inventory: inventory}
}

// SourceOf returns the name of the source that an object is a part of, or "".
func SourceOf(obj metav1.Object) string {
	source := obj.GetLabels()[Label]
	if !IsOwnName(source, obj.GetName()) {
		return ""
	}
	return source
}

// Reaches reports whether the sources in one namespace can deploy to another. Readers check that before they believe
// a status, which a namespace's users can write.
func Reaches(sourceNamespace, namespace string) bool {
	return sourceNamespace == namespace || sourceNamespace == AdminNamespace
}
