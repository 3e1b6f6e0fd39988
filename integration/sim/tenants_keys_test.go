package sim_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/volumebinding"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// keyWriters classifies every annotation and label by who may set it on their own objects: a node on its Node, volume
// or pod, an editor in their namespace, both, or neither. "~" stands for "muster.io/".
var keyWriters = map[string]string{
	"editor": `~rollout ~rollout-on-failure ~rollout-steps ~rollout-observe ~rollout-switch-back ~rollout-preview-header
		~rollout-preview-cookie ~rollout-preview-host ~rollout-max-restarts ~rollout-ready-timeout ~rollout-max-latency ~rollout-query
		~rollout-request ~rollout-state ~restart-on-change ~restore ~restoring ~provision-on ~certificate ~certificate-retry ~share-hosts-with
		~share-backends-with ~confined-revisions
		~health-check-path ~health-check-interval ~health-check-timeout ~health-check-host ~health-check-ports ~front-of
		~issuer ~seal ~acme-for ~former-token-sha256 ~routes-of ~routes-by ~front ~applied ~volume ~volume-attachment ~volume-lock ~heartbeat
		~alert-rules ~all-ports ~dns-aliases ~not-ready-fallback ~published ~networks ~completed ~rate-limits ~auth-redirects ~compression
		~request-headers-secret ~response-headers ~regex-redirects ~git-source ~confidential ~inventory ~inventory-format ~prune ~application-record
		~capture-on-update ~source-address ~replica-name ~replica-hostnames ~replica ~live-files muster-compose/publisher
		muster-compose/services muster-compose/stopped muster-compose/mount muster-compose/source muster-compose/source-digest muster-compose/unfilled
		muster-compose/files-of muster-compose/unused-since muster-compose/followed-tags muster-compose/volume-name muster-restore/copy-of`,
	"node": `~no-standbys ~rotate-wireguard-key ~restored-at ~external-ip ~observed-ip ~tunnel ~overlay ~vxlan-port ~wireguard-key
		~wireguard-key-proof ~wireguard-switching ~wireguard-demanded ~other-addresses ~path ~size-limit ~standby-lengthened ~disarmed ~data-lost ~promised ~orphans upgrade.~order upgrade.~report`,
	"editor node": `~sleep-after ~record-metrics ~restart-state ~replaces ~agent-versions ~host-names ~keep-completed ~container-options
		~completed-earlier ~image-volume-handover ~expected-host-paths ~findings ~container-requests
		muster-compose/copy muster-compose/one-off muster-compose/writes-database muster-compose/started-at`,
	// The role "edit" includes neither snapshots nor EndpointSlices.
	"": `~backup ~standby ~standby-interval ~failover ~move-on-drain ~placement ~move-to ~promote ~data-source ~restored-from ~held-for-restore ~moment
		~ingress ~default-storage-class ~default-snapshot-class ~node ~snapshot-batch ~trash-days ~original-paths
		~snapshot-set ~local-snapshot ~rollout-side ~rollout-traffic ~may-sleep ~external-ips ~large-pods-limit`,
}

// No intruder can set a key on the victim's objects. On their own objects, they can set the keys above, and a value that
// names the victim changes nothing of the victim's.
func TestNoKeyReachesAnothersObjects(t *testing.T) {
	withTenants(t, func(t *testing.T, c tenants) {
		c.defineKinds(t)
		kinds := c.kinds(t)
		before := c.victimState(t, kinds)
		for _, key := range metakey.Keys() {
			if key.Form != metakey.Annotation && key.Form != metakey.Label {
				continue
			}
			if key.On == nil {
				key.On = []string{"Service"}
			}
			writers := map[string]bool{}
			for _, kind := range key.On {
				// The editor is last. After its write, a node's patch of a label would change nothing, and so would succeed.
				for _, who := range slices.Backward(slices.Sorted(maps.Keys(c.intruders))) {
					// As in Kubernetes, a node can write any event, and so can say in its message whatever a finding can say.
					writesAllEvents := kind == "Event" && who != "editor"
					if !writesAllEvents && c.sets(t, who, key, kinds[kind], "victim") {
						t.Errorf("%s may set %s on the victim's %s", who, key.Name, kind)
					}
					if who != "twin" && c.sets(t, who, key, kinds[kind], "own") {
						writers[who] = true
					}
				}
			}
			got := strings.Join(slices.Sorted(maps.Keys(writers)), " ")
			if !slices.Contains(strings.Fields(keyWriters[got]), strings.Replace(key.Name, "muster.io/", "~", 1)) {
				t.Errorf("%s can be set by %q on their own objects: if that is safe, classify it so", key.Name, got)
			}
		}
		time.Sleep(20 * time.Second)
		if after := c.victimState(t, kinds); !maps.Equal(before, after) {
			t.Errorf("the victim's objects changed from\n%v\nto\n%v", before, after)
		}
	})
}

// sets sets a key on a tenant's object of a kind, and reports whether that passed authorization. The object may be
// missing, and the value invalid.
func (c tenants) sets(t *testing.T, who string, key metakey.Key, kind sdk.Kind, tenant string) (allowed bool) {
	pv := c.volumes[tenant]
	namespace, name, node := tenant, "x", volumebinding.LocalHost(pv)
	switch kind.Kind {
	case "Node":
		name = node
	case "PersistentVolume":
		name = pv.Name
	case "Namespace":
		name = tenant
	case "CSIStorageCapacity":
		namespace, name = "kube-system", volumebinding.CapacityName(node)
	}
	if !kind.Namespaced {
		namespace = ""
	}
	subresources := []string{""}
	if kind.Kind == "Pod" || kind.Kind == "Node" {
		subresources = append(subresources, "status")
	}
	value := "node1"
	if key.Form == metakey.Annotation && kind.Namespaced && kind.Kind != "PersistentVolumeClaim" {
		value = "victim/x"
	} else if valid, ok := volumeValues[key.Name]; ok {
		value = valid
	}
	patch := fmt.Appendf(nil, `{"metadata":{"%ss":{%q:%q}}}`, key.Form, key.Name, value)
	for _, subresource := range subresources {
		_, err := c.objects(c.intruders[who]).Patch(t.Context(), &apiv1.PatchRequest{
			Key:         &apiv1.ObjectKey{Type: kind.Type, Namespace: namespace, Name: name},
			Subresource: subresource, Type: apiv1.PatchType_PATCH_TYPE_MERGE, Patch: patch,
		})
		switch status.Code(err) {
		case codes.PermissionDenied:
		case codes.OK, codes.InvalidArgument, codes.NotFound:
			allowed = true
		default:
			t.Fatalf("%s sets %s on %s: %v", who, key.Name, kind.Kind, err)
		}
	}
	return allowed
}

// volumeValues are valid, because a PersistentVolume is validated before a node's change of it is authorized.
var volumeValues = map[string]string{
	"muster.io/backup": "false", "muster.io/standby": "false", "muster.io/standby-interval": "1h", "muster.io/failover": "manual",
	"muster.io/move-on-drain": "true", "muster.io/placement": `{"standby":"node1"}`, "muster.io/promote": "0", "muster.io/disarmed": "0",
	"muster.io/data-source": `{"backup":true}`, "muster.io/trash-days": "1", "muster.io/standby-lengthened": "5m0s",
}

// defineKinds creates minimal CRDs for the kinds in the table that are not built in.
func (c tenants) defineKinds(t *testing.T) {
	for _, crd := range [][3]string{
		{"Gateway", "gateway", "Namespaced"}, {"ListenerSet", "gateway", "Namespaced"},
		{"VolumeSnapshot", "snapshot", "Namespaced"}, {"VolumeSnapshotContent", "snapshot", "Cluster"},
		{"PrometheusRule", "monitoring", "Namespaced"},
	} {
		group := map[string]string{
			"gateway": "gateway.networking.k8s.io", "snapshot": "snapshot.storage.k8s.io", "monitoring": "monitoring.coreos.com",
		}[crd[1]]
		c.apply(t, fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
 metadata: {name: %[1]ss.%[2]s, annotations: {api-approved.kubernetes.io: unapproved}},
 spec: {group: %[2]s, scope: %[4]s, names: {plural: %[1]ss, kind: %[3]s},
  versions: [{name: v0, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`, strings.ToLower(crd[0]), group, crd[0], crd[2]))
		c.Eventually(time.Minute, func(ctx context.Context) error {
			_, err := sdk.DynamicOf(c.Client, schema.GroupVersionKind{Group: group, Version: "v0", Kind: crd[0]}).List(ctx, sdk.ListOptions{})
			return err
		})
	}
}

// victimState returns the metadata of the victim's objects, and where its volume is.
func (c tenants) victimState(t *testing.T, kinds map[string]sdk.Kind) map[string]string {
	pv := must(sdk.Get[*corev1.PersistentVolume](t.Context(), c.Client, "", c.volumes["victim"].Name))
	state := map[string]string{"volume": fmt.Sprint(pv.Annotations, volumebinding.LocalHost(pv))}
	for name, kind := range kinds {
		if !kind.Namespaced || kind.Kind == "Event" || !slices.Contains(kind.Verbs, "watch") {
			continue
		}
		for _, o := range must(sdk.MetadataOf(c.Client, kind.Type).List(t.Context(), sdk.ListOptions{Namespace: "victim"})).Items {
			state[name+"/"+o.Name] = fmt.Sprint(o.UID, o.Generation, o.Labels, o.Annotations)
		}
	}
	return state
}
