package migrate

import (
	"context"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// createIPAddresses creates the IPAddress of each cluster IP that was allocated at feature level 1, which has no such kind.
func createIPAddresses(ctx context.Context, c Cluster) error {
	writes := batch{cluster: c}
	for claim := range c.View.List("_clusterips", "") {
		key := state.Key{Resource: "ipaddresses.networking.k8s.io", Name: claim.Key.Name}
		if _, exists := c.View.Get(key); exists {
			continue
		}
		address, ok := ipAddressOf(claim)
		if !ok {
			c.Logger.Warn("the claim on a cluster IP is damaged, and gets no IPAddress", "address", key.Name)
			continue
		}
		value, err := address.Marshal()
		if err != nil {
			return err
		}
		// Another server may be deleting the Service. The write to the claim makes that server plan the deletion again,
		// and then delete the IPAddress too.
		if err := writes.add(ctx, replace(claim, claim.Value()), create(key, value)); err != nil {
			return err
		}
	}
	return writes.flush(ctx)
}

// ipAddressOf returns the IPAddress of a claim. The claim's name is the address, and its value is "services/NAMESPACE/NAME".
func ipAddressOf(claim *state.Entry) (*networkingv1.IPAddress, bool) {
	ip, err := netip.ParseAddr(claim.Key.Name)
	holder := strings.Split(string(claim.Value()), "/")
	if err != nil || len(holder) != 3 {
		return nil, false
	}
	family := corev1.IPv4Protocol
	if ip.Is6() {
		family = corev1.IPv6Protocol
	}
	return &networkingv1.IPAddress{
		Name: claim.Key.Name, UID: uuid.NewUUID(), CreationTimestamp: metav1.Now(),
		Labels: map[string]string{networkingv1.LabelIPAddressFamily: string(family), networkingv1.LabelManagedBy: "ipallocator"},
		Spec: networkingv1.IPAddressSpec{
			ParentRef: &networkingv1.ParentReference{Resource: holder[0], Namespace: holder[1], Name: holder[2]},
		},
	}, true
}
