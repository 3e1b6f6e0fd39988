package auth_test

import (
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// withPlugins has a pod on n1 with CSI volumes and ResourceClaims.
func withPlugins(t *testing.T) *auth.Authorizer {
	t.Helper()
	store := state.New()
	for resource, manifests := range map[string][]string{
		"pods": {`{metadata: {namespace: default, name: p, uid: u}, spec: {nodeName: n1, serviceAccountName: robot,
			resourceClaims: [{name: a, resourceClaimName: named}, {name: b, resourceClaimTemplateName: template}],
			volumes: [{persistentVolumeClaim: {claimName: bound}}, {persistentVolumeClaim: {claimName: unbound}}, {persistentVolumeClaim: {claimName: azure}},
				{csi: {driver: inline, nodePublishSecretRef: {name: inline}}}, {azureFile: {secretName: inline-azure, shareName: s}},
				{projected: {sources: [{serviceAccountToken: {audience: projected}}]}}]},
			status: {resourceClaimStatuses: [{name: b, resourceClaimName: generated}], extendedResourceClaimStatus: {resourceClaimName: extended}}}`},
		"persistentvolumeclaims": {
			`{metadata: {namespace: default, name: bound}, spec: {volumeName: own}}`,
			`{metadata: {namespace: default, name: unbound}, spec: {volumeName: foreign}}`,
			`{metadata: {namespace: default, name: azure}, spec: {volumeName: azure}}`,
		},
		"persistentvolumes": {
			`{metadata: {name: own}, spec: {claimRef: {namespace: default, name: bound}, csi: {driver: disk, controllerPublishSecretRef: {namespace: csi, name: attach},
				nodeStageSecretRef: {namespace: csi, name: stage}, nodePublishSecretRef: {namespace: csi, name: publish}, nodeExpandSecretRef: {namespace: csi, name: expand}}}}`,
			`{metadata: {name: foreign}, spec: {claimRef: {namespace: other, name: unbound}, csi: {driver: foreign, nodeStageSecretRef: {namespace: csi, name: foreign}}}}`,
			`{metadata: {name: azure}, spec: {claimRef: {namespace: default, name: azure}, azureFile: {secretName: azure, shareName: s}}}`,
		},
		"csidrivers.storage.k8s.io": {
			`{metadata: {name: disk}, spec: {tokenRequests: [{audience: disk}]}}`,
			`{metadata: {name: inline}, spec: {tokenRequests: [{audience: inline}]}}`,
			`{metadata: {name: foreign}, spec: {tokenRequests: [{audience: foreign}]}}`,
		},
		"volumeattachments.storage.k8s.io": {`{metadata: {name: own}, spec: {nodeName: n1}}`, `{metadata: {name: foreign}, spec: {nodeName: n2}}`},
		"resourceslices.resource.k8s.io":   {`{metadata: {name: own}, spec: {nodeName: n1}}`, `{metadata: {name: shared}, spec: {allNodes: true}}`},
		"clusterroles.rbac.authorization.k8s.io": {
			`{metadata: {name: pull}, rules: [{verbs: [request-serviceaccounts-token-audience], apiGroups: [""], resources: ["https://registry.example.com"], resourceNames: [robot]}]}`,
		},
		"clusterrolebindings.rbac.authorization.k8s.io": {`{metadata: {name: pull}, roleRef: {kind: ClusterRole, name: pull}, subjects: [{kind: Group, name: "system:nodes"}]}`},
	} {
		for _, manifest := range manifests {
			obj := kindtest.Decode(t, kindtest.Kind(t, resource), manifest)
			value, err := obj.Marshal()
			if err != nil {
				t.Fatal(err)
			}
			op := &storev1.Operation{
				Key:    &storev1.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()},
				Action: storev1.Action_ACTION_PUT, Value: value, Index: []string{"spec.nodeName=n1"},
			}
			store.Apply(store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{op}}}})
		}
	}
	return auth.NewAuthorizer(store)
}

func TestNodeAccessForPlugins(t *testing.T) {
	const claims, slices = "resourceclaims.resource.k8s.io", "resourceslices.resource.k8s.io"
	authorizer := withPlugins(t)
	for _, c := range []struct{ verb, resource, namespace, allowed, denied string }{
		{"get", "secrets", "csi", "stage publish expand", "attach foreign inline"},
		{"get", "secrets", "default", "inline inline-azure azure", "stage"},
		{"get", "persistentvolumes", "", "own azure", "foreign"},
		{"get", "volumeattachments.storage.k8s.io", "", "own", "foreign missing"},
		{"patch", "volumeattachments.storage.k8s.io", "", "", "own"},
		{"get", claims, "default", "named generated extended", "template other"},
		{"get", claims, "other", "", "named"},
		{"update", claims, "default", "", "named"},
		{"update", slices, "", "own", "shared missing"},
	} {
		for want, names := range map[bool]string{true: c.allowed, false: c.denied} {
			for name := range strings.FieldsSeq(names) {
				err := authorizer.Authorize(auth.Request{User: node, Verb: c.verb, Resource: schema.ParseGroupResource(c.resource), Namespace: c.namespace, Name: name})
				if (err == nil) != want {
					t.Errorf("%s %s %s/%s: %v", c.verb, c.resource, c.namespace, name, err)
				}
			}
		}
	}
	for selected, want := range map[string]bool{"n1": true, "n2": false} {
		r := auth.Request{User: node, Verb: "deletecollection", Resource: schema.ParseGroupResource(slices), Fields: fields.OneTermEqualSelector("spec.nodeName", selected)}
		if err := authorizer.Authorize(r); (err == nil) != want {
			t.Errorf("delete the slices of %s: %v", selected, err)
		}
		r.Verb = "create"
		if err := authorizer.AuthorizeChange(r, nil, &resourcev1.ResourceSlice{Spec: resourcev1.ResourceSliceSpec{NodeName: &selected}}); (err == nil) != want {
			t.Errorf("create a slice of %s: %v", selected, err)
		}
	}
}

func TestNodeTokenAudiences(t *testing.T) {
	authorizer := withPlugins(t)
	for audiences, want := range map[string]bool{
		"projected": true, "disk": true, "inline": true, "https://registry.example.com": true,
		"": false, "foreign": false, "pods": false, "projected disk": false,
	} {
		request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
			Audiences: strings.Fields(audiences), BoundObjectRef: &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: "p", UID: "u"},
		}}
		r := auth.Request{User: node, Verb: "create", Resource: corev1.Resource("serviceaccounts"), Subresource: "token", Namespace: "default", Name: "robot"}
		if err := authorizer.AuthorizeChange(r, nil, request); (err == nil) != want {
			t.Errorf("audiences %q: %v", audiences, err)
		}
	}
}

func TestNodeCannotWidenItsAccess(t *testing.T) {
	pod, machine := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1"}}, &corev1.Node{}
	claiming := pod.DeepCopy()
	claiming.Status.ExtendedResourceClaimStatus = &corev1.PodExtendedResourceClaimStatus{ResourceClaimName: "other"}
	r := auth.Request{User: node, Verb: "update", Resource: corev1.Resource("pods"), Subresource: "status", Name: "p"}
	if err := authorizer().AuthorizeChange(r, pod, claiming); err == nil {
		t.Error("a node named a claim in a pod's status")
	}
	r = auth.Request{User: node, Verb: "update", Resource: corev1.Resource("nodes"), Name: "n1"}
	if err := authorizer().AuthorizeChange(r, machine, &corev1.Node{OwnerReferences: []metav1.OwnerReference{{Name: "gone"}}}); err == nil {
		t.Error("a node gave its Node an owner")
	}
}
