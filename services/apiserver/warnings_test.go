package apiserver_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// hearing collects warnings.
type hearing []string

// HandleWarningHeader implements rest.WarningHandler.
func (h *hearing) HandleWarningHeader(_ int, _, text string) { *h = append(*h, text) }

func (h *hearing) check(t *testing.T, how string, want ...string) {
	t.Helper()
	if !slices.EqualFunc(*h, want, strings.Contains) {
		t.Errorf("%s: warned %q, want %q", how, *h, want)
	}
	*h = nil
}

// Who creates what nothing acts on is told so, by both doors, and once.
func TestIdleObjectsAreWarnedOf(t *testing.T) {
	t.Parallel()
	server := startServer(t, func(c *apiserver.Config) { c.ActedOn = []string{"services", "pods"} })
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	const idle = "stores NetworkPolicy objects and does not act on them"
	policy := func(name string) *networkingv1.NetworkPolicy {
		return &networkingv1.NetworkPolicy{Namespace: "default", Name: name}
	}
	var told hearing
	client := server.client(t, pki.AdminIdentity(), func(c *rest.Config) { c.WarningHandler = &told })
	policies := client.NetworkingV1().NetworkPolicies("default")
	made, err := policies.Create(ctx, policy("rest"), metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	told.check(t, "REST", idle)
	made.Labels = map[string]string{"a": "b"}
	if _, err := policies.Update(ctx, made, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	told.check(t, "an update")
	if _, err := client.FlowcontrolV1().FlowSchemas().Create(ctx, &flowcontrolv1.FlowSchema{
		Name: "a", Spec: flowcontrolv1.FlowSchemaSpec{PriorityLevelConfiguration: flowcontrolv1.PriorityLevelConfigurationReference{Name: "a"}},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.FlowcontrolV1().PriorityLevelConfigurations().Create(ctx, &flowcontrolv1.PriorityLevelConfiguration{
		Name: "a", Spec: flowcontrolv1.PriorityLevelConfigurationSpec{
			Type: flowcontrolv1.PriorityLevelEnablementLimited, Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{
				LimitResponse: flowcontrolv1.LimitResponse{Type: flowcontrolv1.LimitResponseTypeReject},
			},
		},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	told.check(t, "what the server itself acts on")

	rpc := server.sdkClient(t)
	warn := sdk.Warn(func(text string) { told = append(told, text) })
	if _, err := sdk.Create(ctx, rpc, policy("rpc"), warn); err != nil {
		t.Fatal(err)
	}
	told.check(t, "gRPC", idle)
	done, err := new(sdk.Transaction).Create(policy("transaction")).Commit(ctx, rpc)
	if err != nil {
		t.Fatal(err)
	}
	told = done.Warnings
	told.check(t, "a transaction", idle)
	// Annotations of old are warned of at each write.
	claim := &corev1.PersistentVolumeClaim{Namespace: "default", Name: "c", Annotations: map[string]string{corev1.BetaStorageClassAnnotation: "a"},
		Spec: corev1.PersistentVolumeClaimSpec{AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}}}}
	if claim, err = sdk.Create(ctx, rpc, claim); err != nil {
		t.Fatal(err)
	}
	claim.Labels = map[string]string{"a": "b"}
	if _, err := sdk.Update(ctx, rpc, claim, warn); err != nil {
		t.Fatal(err)
	}
	told.check(t, "an update by gRPC", "deprecated since v1.8")
}
