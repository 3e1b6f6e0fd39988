package sim_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// The namespace "victim" has a pod and a volume on node1, with a standby on node2. The namespace "own" has the same
// objects on node3. Only the victim's objects contain the word "victim".
const tenantObjects = `
{apiVersion: v1, kind: Namespace, metadata: {name: NS}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: NS, name: x}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {namespace: NS, name: x},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}, subjects: [{kind: User, name: NS-editor}]}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: NS, name: x}, stringData: {password: NS}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: NS, name: x, annotations: {muster.io/provision-on: NODE}},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {namespace: NS, name: x}, spec: {nodeName: NODE, serviceAccountName: x,
 containers: [{name: c, image: "whoami:1", envFrom: [{secretRef: {name: x}}]}]}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: NS, name: x}, spec: {ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: NS, name: x}, spec: {selector: {matchLabels: {app: x}},
 template: {metadata: {labels: {app: x}}, spec: {nodeName: NODE, containers: [{name: c, image: missing}]}}}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: NS, name: x}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: NS, name: x},
 spec: {ingressClassName: none, defaultBackend: {service: {name: x, port: {number: 80}}}}}`

// twin is a node whose name is shortened to node1. A released version let such a node join.
var twin = "node1" + strings.Repeat("-", 60) + "b"

// tenants is a cluster with a victim, and the callers who must not reach the victim's objects.
type tenants struct {
	*sim.Cluster
	intruders map[string]pki.Identity
	// volumes has the volume of each namespace.
	volumes     map[string]*corev1.PersistentVolume
	connections map[string]*grpc.ClientConn
}

func withTenants(t *testing.T, scenario func(t *testing.T, c tenants)) {
	simulate(t, 1, 3, func(t *testing.T, cluster *sim.Cluster) {
		c := tenants{
			Cluster:   cluster,
			intruders: map[string]pki.Identity{"editor": {User: "own-editor"}, "node": pki.NodeIdentity("node3"), "twin": pki.NodeIdentity(twin)},
			volumes:   map[string]*corev1.PersistentVolume{}, connections: map[string]*grpc.ClientConn{},
		}
		server := c.Servers[0]
		server.Stop()
		server.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
		server.Start()
		server.WaitReady()
		time.Sleep(5 * time.Second) // The clients reconnect.
		c.apply(t, "{apiVersion: v1, kind: Node, metadata: {name: "+twin+", labels: {kubernetes.io/hostname: node1}}}")
		for namespace, node := range map[string]string{"victim": "node1", "own": "node3"} {
			c.apply(t, strings.NewReplacer("NS", namespace, "NODE", node).Replace(tenantObjects))
			c.awaitVolume(namespace, func(*corev1.PersistentVolume) bool { return true })
		}
		c.apply(t, "{apiVersion: v1, kind: Node, metadata: {name: node3}, spec: {unschedulable: true}}")
		time.Sleep(time.Second) // The controller must see the cordon before it chooses a standby.
		c.apply(t, "{apiVersion: v1, kind: PersistentVolume, metadata: {name: "+c.volumes["victim"].Name+
			`, annotations: {muster.io/standby: "true", muster.io/failover: automatic}}}`)
		c.awaitVolume("victim", func(pv *corev1.PersistentVolume) bool { return localvolume.PlacementOf(pv).Standby == "node2" })
		time.Sleep(30 * time.Second) // The image pull fails for long enough to be a problem.
		c.awaitVolume("victim", func(*corev1.PersistentVolume) bool { return true })
		scenario(t, c)
		for namespace := range c.volumes {
			err := errors.Join(
				sdk.Delete[*appsv1.Deployment](t.Context(), c.Client, namespace, "x", sdk.DeleteOptions{}),
				sdk.Delete[*corev1.Pod](t.Context(), c.Client, namespace, "x", sdk.DeleteOptions{}))
			if err != nil {
				t.Error(err)
			}
		}
		time.Sleep(5 * time.Second) // The agents unmount the pods' tokens.
	})
}

// objects returns a client of the server's ObjectService.
func (c tenants) objects(id pki.Identity) apiv1.ObjectServiceClient {
	return apiv1.NewObjectServiceClient(c.connection(id, c.Servers[0].Host+":6442"))
}

// kinds returns the served kinds by Kind.group.
func (c tenants) kinds(t *testing.T) map[string]sdk.Kind {
	kinds := map[string]sdk.Kind{}
	for _, kind := range must(c.Client.Kinds(t.Context())) {
		kinds[kind.GroupKind().String()] = kind
	}
	return kinds
}

func (c tenants) connection(id pki.Identity, address string) *grpc.ClientConn {
	key := id.User + "@" + address
	if c.connections[key] == nil {
		c.connections[key] = c.Connect(id, address)
	}
	return c.connections[key]
}

func (c tenants) apply(t *testing.T, manifests string) {
	t.Helper()
	for text := range strings.SplitSeq(manifests, "\n---\n") {
		obj := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(text), obj); err != nil {
			t.Fatal(err)
		}
		key := &apiv1.ObjectKey{Type: c.kinds(t)[obj.GroupVersionKind().GroupKind().String()].Type, Namespace: obj.GetNamespace(), Name: obj.GetName()}
		request := &apiv1.PatchRequest{Key: key, Type: apiv1.PatchType_PATCH_TYPE_APPLY, Patch: must(obj.MarshalJSON()), FieldManager: "test"}
		if _, err := c.objects(pki.AdminIdentity()).Patch(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
}

func (c tenants) awaitVolume(namespace string, ready func(*corev1.PersistentVolume) bool) {
	c.Eventually(time.Minute, func(ctx context.Context) error {
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, c.Client, namespace, "x")
		if err != nil {
			return err
		}
		pv, err := sdk.Get[*corev1.PersistentVolume](ctx, c.Client, "", volumebinding.LocalName(claim.UID))
		if err == nil && !ready(pv) {
			return errors.New("the volume is not ready: " + pv.Annotations[localvolume.AnnotationPlacement])
		}
		c.volumes[namespace] = pv
		return err
	})
}
