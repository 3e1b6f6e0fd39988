package migrate_test

import (
	"fmt"
	"maps"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const ipAddresses = "ipaddresses.networking.k8s.io"

// change writes an entry directly.
func (c oldCluster) change(action storev1.Action, key *storev1.Key, value string) {
	c.t.Helper()
	operation := &storev1.Operation{Key: key, Action: action, Value: []byte(value)}
	result, err := c.replica.Apply(c.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{operation}})
	if err != nil || result.GetFailedOperation() >= 0 {
		c.t.Fatal(result, err)
	}
}

func (c oldCluster) ipAddress(name string) *networkingv1.IPAddress {
	c.t.Helper()
	address := new(networkingv1.IPAddress)
	e, ok := c.replica.Store().View().Get(state.Key{Resource: ipAddresses, Name: name})
	if !ok || address.Unmarshal(e.Value()) != nil {
		c.t.Fatalf("%s has no IPAddress", name)
	}
	return address
}

// createOldService creates the Service web as feature level 1 stored it, and returns the IPAddress that it lacks.
func (c oldCluster) createOldService() *networkingv1.IPAddress {
	c.t.Helper()
	c.create("default", `service {metadata: {name: web}, spec: {clusterIP: 10.96.1.1, ports: [{port: 80}]}}`)
	address := c.ipAddress("10.96.1.1")
	c.change(storev1.Action_ACTION_DELETE, &storev1.Key{Resource: ipAddresses, Name: address.Name}, "")
	return address
}

func TestClusterIPsGetIPAddresses(t *testing.T) {
	c := newCluster(t)
	want := c.createOldService()
	const many = 250 // more than one transaction takes
	for i := range many {
		c.change(storev1.Action_ACTION_PUT, &storev1.Key{Resource: "_clusterips", Name: fmt.Sprintf("10.96.2.%d", i)}, "services/default/other")
	}
	c.change(storev1.Action_ACTION_PUT, &storev1.Key{Resource: "_clusterips", Name: "10.96.3.1"}, "damaged")
	c.toFloor(nil)
	got := c.ipAddress(want.Name)
	if *got.Spec.ParentRef != *want.Spec.ParentRef || !maps.Equal(got.Labels, want.Labels) || got.UID == "" || got.CreationTimestamp.IsZero() {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if n := c.replica.Store().View().Count(ipAddresses, ""); n != many+1 {
		t.Errorf("%d IPAddresses, want %d", n, many+1)
	}
}

func TestDeletionDuringTheMigrationLeavesNoIPAddress(t *testing.T) {
	c := newCluster(t)
	c.createOldService()
	c.replica.BeforeApply = func() { c.toFloor(nil) }
	kind, _ := c.Kinds().ByShortName("service")
	target := objects.Target{Kind: kind, Namespace: "default", Name: "web"}
	if _, err := c.Delete(objectstest.As(pki.AdminIdentity()), target, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if n := c.replica.Store().View().Count(ipAddresses, ""); n != 0 {
		t.Errorf("%d IPAddresses are left", n)
	}
}
