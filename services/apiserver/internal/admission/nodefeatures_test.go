package admission_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
)

func TestPodsStayOffOutdatedAgents(t *testing.T) {
	const spec = "{containers: [{name: a, image: a}]}"
	node := func(name, features string) string {
		return "node\nmetadata: {name: " + name + "}\nstatus: {declaredFeatures: [" + features + "], nodeInfo: {kubeletVersion: " + version.Kubernetes(version.Version) + "}}"
	}
	v := stored(t, account, node("old", ""), node("new", strings.Join(nodefeatures.Declared(), ",")))
	k, _ := kinds.Of(&corev1.Pod{})
	chain := admission.New(kinds, admission.Options{})
	for name, denied := range map[string]bool{"old": true, "new": false} {
		expectDenial := func(what string, err error, text string) {
			if (err != nil) != denied || (denied && !strings.Contains(err.Error(), text)) {
				t.Errorf("%s on node %s: %v", what, name, err)
			}
		}
		r := admission.Request{Operation: admission.Create, Kind: k, Namespace: "ns", Name: "p", View: v, Parent: pod(t, spec)}
		r.Object = &corev1.Binding{Target: corev1.ObjectReference{Name: name}}
		expectDenial("binding", chain.For(k, "binding").Admit(&r), "upgrade Muster on that node")

		obj := pod(t, spec)
		obj.Spec.NodeName = name
		if got := admit(t, v, obj, nil).err; strings.Contains(got, "gets no new pods") != denied {
			t.Errorf("create on node %s: %q", name, got)
		}

		r.Operation, r.Subresource, r.Object, r.Old = admission.Update, "resize", obj, obj.DeepCopy()
		obj.Spec.Resources = &corev1.ResourceRequirements{}
		expectDenial("resize", chain.For(k, "resize").Check(&r), "pod update requires features "+nodefeatures.PodResize)
	}
}
