package admission

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/level"
)

// markRevisions records which revisions of an application a namespace's user has written. An editor could otherwise put a
// privileged pod into an old revision, and wait for an administrator's rollback.
func (b boundary) markRevisions(r *Request) error {
	secret, ok := r.Object.(*corev1.Secret)
	if !ok || r.Level < level.NamespaceBoundary || !strings.HasPrefix(cmp.Or(secret.Name, secret.GenerateName), application.RecordPrefix) {
		return nil
	}
	isConfined := !b.mayRunEverywhere(r)
	old, ok := r.Old.(*corev1.Secret)
	if !ok {
		old = &corev1.Secret{}
		if !isConfined { // A restore keeps the marks.
			old = secret
		}
	}
	marked := sets.New(application.ConfinedKeys(old)...)
	var keys []string
	for _, key := range slices.Sorted(maps.Keys(secret.Data)) {
		isChanged := !bytes.Equal(secret.Data[key], old.Data[key])
		if (isChanged && isConfined) || (!isChanged && marked.Has(key)) {
			keys = append(keys, key)
		}
	}
	delete(secret.Annotations, application.ConfinedAnnotation)
	if len(keys) > 0 {
		metav1.SetMetaDataAnnotation(&secret.ObjectMeta, application.ConfinedAnnotation, strings.Join(keys, ","))
	}
	return nil
}
