package migrate

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// shortSeconds is the toleration of an unreachable node that v0.2.0's admission gave most pods of ReplicaSets and
	// ReplicationControllers, including pods with data on their node.
	shortSeconds = 6
	// defaultSeconds is the toleration that admission adds today, unless an administrator has chosen a default.
	defaultSeconds = 300
)

// lengthenTolerations replaces v0.2.0's toleration in pods with the toleration that admission adds today. The pods
// keep running, and the stateless pods among them still get fast failover.
func lengthenTolerations(ctx context.Context, c Cluster) error {
	seconds := c.unreachableDefault()
	if seconds == shortSeconds {
		return nil
	}
	short := corev1.Toleration{
		Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute,
		TolerationSeconds: new(int64(shortSeconds)),
	}
	encoded, err := short.Marshal()
	if err != nil {
		return err
	}
	writes := batch{cluster: c}
	for e := range c.View.List("pods", "") {
		value := e.Value()
		var pod corev1.Pod
		if !bytes.Contains(value, encoded) || pod.Unmarshal(value) != nil {
			continue
		}
		toleration := shortToleration(&pod.Spec)
		if toleration == nil || !admissionAddedToleration(c.View, &pod) {
			continue
		}
		toleration.TolerationSeconds = &seconds
		value, err = pod.Marshal()
		if err != nil {
			return err
		}
		if err := writes.add(ctx, replace(e, value)); err != nil {
			return err
		}
	}
	return writes.flush(ctx)
}

// unreachableDefault returns the seconds that admission gives a new pod. It reads the cluster's settings from the view,
// because a server follows them only after the migration.
func (c Cluster) unreachableDefault() int64 {
	objectsOf := func(name string) settings.Objects {
		found := settings.Objects{ConfigMap: new(corev1.ConfigMap)}
		if !readObject(c.View, state.Key{Resource: "configmaps", Namespace: settings.Namespace, Name: name}, found.ConfigMap) {
			return settings.Objects{}
		}
		return found
	}
	flags := settings.Values{}
	if c.UnreachableSeconds != nil {
		flags["default-unreachable-toleration-seconds"] = strconv.FormatInt(*c.UnreachableSeconds, 10)
	}
	overrides, _ := settings.Read(objectsOf(settings.Name), objectsOf(settings.FilesName)).Overrides(flags) // An invalid value is skipped.
	return ptr.Deref(cmp.Or(overrides.UnreachableSeconds, c.UnreachableSeconds), defaultSeconds)
}

// shortToleration returns the first toleration that covers an unreachable node if that is v0.2.0's, and otherwise nil.
func shortToleration(spec *corev1.PodSpec) *corev1.Toleration {
	i := slices.IndexFunc(spec.Tolerations, func(t corev1.Toleration) bool {
		return (t.Key == corev1.TaintNodeUnreachable || t.Key == "") && (t.Effect == corev1.TaintEffectNoExecute || t.Effect == "")
	})
	if i < 0 {
		return nil
	}
	t := &spec.Tolerations[i]
	exact := t.Key != "" && t.Effect != "" && t.Operator == corev1.TolerationOpExists
	if !exact || ptr.Deref(t.TolerationSeconds, 0) != shortSeconds {
		return nil
	}
	return t
}

// admissionAddedToleration reports whether a pod's short toleration came from admission, and not from a user. If the
// pod's template is gone, it returns true, which evicts the pod later.
func admissionAddedToleration(view state.View, pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil {
		return pod.GenerateName != "" // Its ReplicaSet may have orphaned it.
	}
	switch owner.Kind {
	case "ReplicaSet":
		var set appsv1.ReplicaSet
		found := readObject(view, state.Key{Resource: "replicasets.apps", Namespace: pod.Namespace, Name: owner.Name}, &set)
		return !found || shortToleration(&set.Spec.Template.Spec) == nil
	case "ReplicationController":
		var set corev1.ReplicationController
		found := readObject(view, state.Key{Resource: "replicationcontrollers", Namespace: pod.Namespace, Name: owner.Name}, &set)
		return !found || set.Spec.Template == nil || shortToleration(&set.Spec.Template.Spec) == nil
	}
	return false
}

// readObject decodes an entry into obj. It returns false if the entry is missing or damaged.
func readObject(view state.View, key state.Key, obj interface{ Unmarshal([]byte) error }) bool {
	e, ok := view.Get(key)
	return ok && obj.Unmarshal(e.Value()) == nil
}
