//go:build e2e

// Package scheduling_test runs the scheduler against a real API server, with its validation and roles.
package scheduling_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/framework/loopback"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/scheduler"
)

const driver = "gpu.example.com"

type cluster struct {
	*testing.T
	server *loopback.Server
	admin  *sdk.Client
}

// start creates nodes with eight devices each.
func start(t *testing.T, nodes int, device resourcev1.Device) *cluster {
	c := &cluster{T: t, server: loopback.Start(t)}
	c.admin = c.server.SDK()
	objects := []sdk.Object{
		&resourcev1.DeviceClass{Name: "gpu", Spec: resourcev1.DeviceClassSpec{ExtendedResourceName: new("example.com/gpu"),
			Selectors: []resourcev1.DeviceSelector{{CEL: &resourcev1.CELDeviceSelector{Expression: `device.driver == "` + driver + `"`}}}}},
	}
	for i := range nodes {
		name := fmt.Sprint("n", i)
		slice := &resourcev1.ResourceSlice{Name: name, Spec: resourcev1.ResourceSliceSpec{
			Driver: driver, NodeName: &name, Pool: resourcev1.ResourcePool{Name: name, ResourceSliceCount: 1}}}
		for j := range 8 {
			device.Name = fmt.Sprint("gpu", j)
			slice.Spec.Devices = append(slice.Spec.Devices, device)
		}
		objects = append(objects, slice, &corev1.Node{Name: name})
	}
	c.create(objects)
	return c
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "default", Name: name} }

func (c *cluster) create(objects []sdk.Object) {
	for chunk := range slices.Chunk(objects, 200) {
		var tx sdk.Transaction
		for _, o := range chunk {
			tx.Create(o)
		}
		if _, err := tx.Commit(c.Context(), c.admin); err != nil {
			c.Fatal(err)
		}
	}
}

func (c *cluster) run(f func(context.Context) error) {
	done := make(chan error)
	go func() { done <- f(c.Context()) }()
	c.Cleanup(func() {
		if err := <-done; err != nil {
			c.Error(err)
		}
	})
}

func (c *cluster) schedule() {
	s, err := scheduler.New(scheduler.Config{Client: c.server.SDKOf(pki.Identity{User: pki.UserScheduler}), Identity: "s"})
	if err != nil {
		c.Fatal(err)
	}
	c.run(s.Run)
}

func (c *cluster) await(check func() error) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	if err := poll.Until(ctx, check); err != nil {
		c.Fatal(err)
	}
}

func pod(name string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: named(name), Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "c", Image: "busybox"}}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}}
}

// The log has the throughput, which includes the scheduler's start.
func TestDevicesOn500Nodes(t *testing.T) {
	const pods, sharing = 2000, 100
	c := start(t, 500, resourcev1.Device{})
	var objects []sdk.Object
	for i := range pods {
		p, claim := pod(fmt.Sprint("p", i)), fmt.Sprint("c", min(i, pods-sharing))
		p.Spec.ResourceClaims = []corev1.PodResourceClaim{{Name: "gpu", ResourceClaimName: &claim}}
		objects = append(objects, p)
		if i <= pods-sharing {
			objects = append(objects, &resourcev1.ResourceClaim{ObjectMeta: named(claim), Spec: resourcev1.ResourceClaimSpec{Devices: resourcev1.DeviceClaim{
				Requests: []resourcev1.DeviceRequest{{Name: "gpu", Exactly: &resourcev1.ExactDeviceRequest{DeviceClassName: "gpu"}}}}}})
		}
	}
	c.create(objects)
	bound := informer.New[*corev1.Pod](c.admin, informer.Options{FieldSelector: "spec.nodeName!="})
	c.run(bound.Run)
	begin := time.Now()
	c.schedule()
	c.await(func() error {
		if bound.Len() < pods {
			return fmt.Errorf("%d pods are bound", bound.Len())
		}
		return nil
	})
	t.Logf("%.0f pods a second", pods/time.Since(begin).Seconds())
	claims, err := sdk.List[*resourcev1.ResourceClaim](t.Context(), c.admin, sdk.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	devices, reservations := map[string]bool{}, 0
	for _, claim := range claims.Items {
		d := claim.Status.Allocation.Devices.Results[0]
		devices[d.Pool+"/"+d.Device] = true
		for _, r := range claim.Status.ReservedFor {
			if p, _ := bound.Get("default", r.Name); p.Spec.NodeName == d.Pool {
				reservations++
			}
		}
	}
	if len(devices) != len(claims.Items) || reservations != pods {
		t.Errorf("%d devices for %d claims, and %d pods on their device's node", len(devices), len(claims.Items), reservations)
	}
}

// The scheduler creates a claim, replaces it after a binding failure, and binds the pod once it is ready.
func TestExtendedResourceWithBindingConditions(t *testing.T) {
	c := start(t, 1, resourcev1.Device{BindingConditions: []string{"Ready"}, BindingFailureConditions: []string{"Failed"}})
	p := pod("p")
	p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{"example.com/gpu": resource.MustParse("1")}
	c.create([]sdk.Object{p})
	c.schedule()
	for _, condition := range []string{"Failed", "Ready"} {
		c.await(func() error {
			page, err := sdk.List[*resourcev1.ResourceClaim](t.Context(), c.admin, sdk.ListOptions{})
			if err != nil || len(page.Items) != 1 || len(page.Items[0].Status.Devices) > 0 {
				return fmt.Errorf("no new claim: %v, %w", page, err)
			}
			claim := page.Items[0]
			claim.Status.Devices = []resourcev1.AllocatedDeviceStatus{{Driver: driver, Pool: "n0", Device: "gpu0", Conditions: []metav1.Condition{{
				Type: condition, Status: metav1.ConditionTrue, Reason: "Test", LastTransitionTime: metav1.Now()}}}}
			_, err = sdk.UpdateStatus(t.Context(), c.admin, claim)
			return err
		})
	}
	c.await(func() error {
		p, err := sdk.Get[*corev1.Pod](t.Context(), c.admin, "default", "p")
		if err == nil && (p.Spec.NodeName == "" || p.Status.ExtendedResourceClaimStatus == nil) {
			err = fmt.Errorf("the pod is on %q with the status %v", p.Spec.NodeName, p.Status)
		}
		return err
	})
}
