package objects_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// The expected values in this file are those of a Kubernetes API server (make test-differential).

const oneContainer = `containers: [{name: c, image: i}]`

func podWith(spec string) string { return `{metadata: {name: x}, spec: {` + spec + `}}` }

func deploymentWith(spec string) string {
	return `{metadata: {name: x}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {` + spec + `}}}}`
}

// createManifest returns the new object as JSON.
func createManifest(ctx context.Context, t *testing.T, s *objects.Service, kind, manifest string) (string, error) {
	t.Helper()
	to := target(t, s, kind, "")
	obj := to.Kind.New()
	if err := yaml.UnmarshalStrict([]byte(manifest), obj); err != nil {
		t.Fatal(err)
	}
	obj.GetObjectKind().SetGroupVersionKind(to.Kind.GVK)
	stored, err := s.Create(ctx, to, obj, false)
	if err != nil {
		return "", err
	}
	text, err := stored.AppendJSON(nil)
	return string(text), err
}

func mergePatch(t *testing.T, s *objects.Service, kind, subresource, patch string) error {
	t.Helper()
	data, err := yaml.YAMLToJSON([]byte(patch))
	if err != nil {
		t.Fatal(err)
	}
	to := target(t, s, kind, "x")
	to.Subresource = subresource
	_, err = s.Patch(admin, to, objects.Patch{Type: types.MergePatchType, Data: data}, false)
	return err
}

func TestOrdinaryInputIsAccepted(t *testing.T) {
	for _, c := range []struct{ kind, manifest string }{
		{"pod", podWith(oneContainer + `, imagePullSecrets: [{name: ""}]`)},
		{"pod", podWith(oneContainer + `, volumes: [{name: v, projected: {sources: [{}]}}]`)},
		{"pod", podWith(oneContainer + `, securityContext: {windowsOptions: {}}`)},
		{"pod", podWith(`containers: [{name: c, image: i, securityContext: {windowsOptions: {runAsUserName: 'NT AUTHORITY\SYSTEM'}}}]`)},
		{"pod", podWith(oneContainer + `, hostAliases: [{ip: "fe00::0", hostnames: [ip6-localnet]}]`)},
		{"pod", podWith(`os: {name: linux}, containers: [{name: c, image: i, lifecycle: {stopSignal: SIGRTMIN+3}}]`)},
		{"deployment", deploymentWith(oneContainer + `, os: {name: windows}, hostNetwork: true, securityContext: {windowsOptions: {hostProcess: true}}`)},
		{"pod", podWith(oneContainer + `, volumes: [{name: v, cinder: {volumeID: a, secretRef: {name: s}}}]`)},
		{"podtemplate", `{metadata: {name: x}, template: {spec: {` + oneContainer + `, imagePullSecrets: [{}]}}}`},
		{"pod", `{metadata: {name: x, annotations: {muster.io/sleep-after: 1m}}, spec: {` + oneContainer + `}}`},
		{"deployment", strings.Replace(deploymentWith(oneContainer), "{labels:", "{annotations: {muster.io/sleep-after: 1m}, labels:", 1)},
		{"pdb", `{metadata: {name: myApp-pdb}, spec: {minAvailable: 1}}`},
		{"event", `{metadata: {name: "system:a.17"}, involvedObject: {kind: ClusterRole, name: "system:a"}}`},
		{"pv", `{metadata: {name: x}, spec: {capacity: {storage: 1}, accessModes: [ReadWriteOnce], csi: {driver: a, volumeHandle: a, nodeStageSecretRef: {}}}}`},
	} {
		s, _ := objectstest.New(t)
		if _, err := createManifest(admin, t, s, c.kind, c.manifest); err != nil {
			t.Errorf("%s: %v", c.manifest, err)
		}
	}
}

// These objects are rejected, but those that an earlier version stored can be updated and finalized.
func TestStricterRulesAreRatcheted(t *testing.T) {
	const spread = oneContainer + `, topologySpreadConstraints: [{maxSkew: 1, topologyKey: k, whenUnsatisfiable: DoNotSchedule, `
	const volume = `{metadata: {name: x}, spec: {capacity: {storage: 1}, accessModes: [ReadWriteOnce], `
	for _, c := range []struct{ kind, manifest, want string }{
		{"pod", podWith(spread + `matchLabelKeys: [a]}]`), "matchLabelKeys: Forbidden: must not be specified when labelSelector is not set"},
		{"deployment", deploymentWith(spread + `labelSelector: {}, matchLabelKeys: ["a b"]}]`), "spec.template.spec.topologySpreadConstraints[0].matchLabelKeys[0]: Invalid"},
		{"pod", podWith(oneContainer + `, affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [
			{topologyKey: k, labelSelector: {}, matchLabelKeys: [a], mismatchLabelKeys: [a]}]}}`), "exists in both matchLabelKeys and mismatchLabelKeys"},
		{"pod", podWith(oneContainer + `, affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {
			nodeSelectorTerms: [{matchExpressions: [{key: k, operator: In, values: ["a b"]}]}]}}}`), "matchExpressions[0].values[0]: Invalid"},
		{"pod", podWith(`containers: [{name: c, image: i, env: [{name: A, valueFrom: {fieldRef: {apiVersion: v2, fieldPath: metadata.name}}}]}]`), "unsupported pod version: v2"},
		{"pod", podWith(oneContainer + `, volumes: [{name: v, projected: {sources: [{secret: {name: s, items: [{key: a, path: p}, {key: b, path: p}]}}]}}]`), "conflicting duplicate paths"},
		{"cm", `{metadata: {name: x, finalizers: [mine]}}`, "neither a standard finalizer name nor is it fully qualified"},
		{"ns", `{metadata: {name: x}, spec: {finalizers: [mine]}}`, "neither a standard finalizer name nor is it fully qualified"},
		{"node", `{metadata: {name: x}, spec: {podCIDRs: [10.0.0.0/24, 10.0.1.0/24]}}`, "no more than one CIDR for each IP family"},
		{"pv", volume + `azureDisk: {diskName: a, diskURI: a}}}`, "spec.azureDisk.diskURI: Invalid"},
		{"sc", `{metadata: {name: x}, provisioner: a, allowedTopologies: [{}]}`, "allowedTopologies[0].matchLabelExpressions: Required"},
		{"ep", `{metadata: {name: x}, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 1, appProtocol: "a b"}]}]}`, "appProtocol: Invalid"},
	} {
		s, replica := objectstest.New(t)
		if _, err := createManifest(admin, t, s, c.kind, c.manifest); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.manifest, err, c.want)
			continue
		}
		if _, err := createManifest(admin, t, lenient(t, replica), c.kind, c.manifest); err != nil {
			t.Fatal(err)
		}
		for _, patch := range []string{`{metadata: {labels: {b: c}}}`, `{metadata: {finalizers: null}}`} {
			if err := mergePatch(t, s, c.kind, "", patch); err != nil {
				t.Errorf("%s, patched with %s: %v", c.manifest, patch, err)
			}
		}
		if err := mergePatch(t, s, c.kind, "", `{metadata: {finalizers: [another]}}`); err == nil {
			t.Errorf("%s: a new violation is accepted", c.manifest)
		}
	}
}

func TestPodsOfAnOlderTemplateAreCreated(t *testing.T) {
	s, _ := objectstest.New(t)
	if _, err := createManifest(admin, t, s, "pod", `{metadata: {name: x, finalizers: [mine],
		ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: r, uid: u, controller: true}]}, spec: {`+oneContainer+`}}`); err != nil {
		t.Error(err)
	}
}

func TestInvalidInputIsRejected(t *testing.T) {
	s, _ := objectstest.New(t)
	for _, c := range []struct{ kind, manifest, want string }{
		{"pod", podWith(oneContainer + `, os: {name: windows}`), "spec.os.name: Forbidden: not supported"},
		{"pod", podWith(oneContainer + `, securityContext: {windowsOptions: {hostProcess: true}}`), "hostNetwork must be true"},
		{"pod", podWith(oneContainer + `, os: {name: linux}, securityContext: {windowsOptions: {}}`), "cannot be set for a linux pod"},
		{"pod", podWith(oneContainer + `, volumes: [{name: v, rbd: {image: a}}]`), "spec.volumes[0].rbd.monitors: Required"},
		// Kubernetes drops this source, and the volume would be empty.
		{"pvc", podWith(`accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}, dataSource: {kind: VolumeSnapshot, name: a}`), "spec.dataSource: Invalid"},
		{"crd", `{metadata: {name: as.example.com}, spec: {group: example.com, scope: Cluster, names: {plural: as, kind: A},
			versions: [{name: v1, served: true, storage: true, schema: {}, selectableFields: [{jsonPath: .a}]}]}}`, "requires a structural schema"},
	} {
		if _, err := createManifest(admin, t, s, c.kind, c.manifest); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.manifest, err, c.want)
		}
	}
	put(t, s, "pod", podWith(oneContainer))
	for _, status := range []string{`qosClass: Guaranteed`, `conditions: [{type: "a b"}]`, `hostIPs: [{ip: 192.0.2.1}]`, `observedGeneration: -1`} {
		if err := mergePatch(t, s, "pod", "status", `{status: {`+status+`}}`); err == nil {
			t.Errorf("status {%s} is accepted", status)
		}
	}
}

func TestDefaultsAreThoseOfKubernetes(t *testing.T) {
	const job = `spec: {template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Never, ` + oneContainer + `}}}}`
	const set = `spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {` + oneContainer + `}},
		volumeClaimTemplates: [{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`
	for _, c := range []struct{ kind, manifest, want string }{
		{"job", `{metadata: {name: x}, ` + job, `"job-name":"x"},"managedFields"`},
		{"job", `{metadata: {name: x, labels: {a: b}}, ` + job, `"labels":{"a":"b"},"managedFields"`},
		{"sts", `{metadata: {name: x}, ` + set, `"volumeMode":"Filesystem"},"status":{"phase":"Pending"}`},
		{"sts", `{metadata: {name: x, annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}}, ` + set, `{"storage":"1Gi"}}}}]`},
		{"pvc", podWith(`accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}, dataSource: {}`), `"volumeMode":"Filesystem"},"status"`},
		{"svc", podWith(`clusterIP: None`), `"ipFamilies":["IPv4","IPv6"],"ipFamilyPolicy":"RequireDualStack"`},
		{"pod", podWith(`containers: [{name: c, image: Invalid}]`), `"imagePullPolicy":"IfNotPresent"`},
		{"pod", `{metadata: {name: x, labels: {rev: a}}, spec: {` + oneContainer + `, topologySpreadConstraints: [
			{maxSkew: 1, topologyKey: k, whenUnsatisfiable: DoNotSchedule, labelSelector: {}, matchLabelKeys: [rev, other]}]}}`,
			`"labelSelector":{"matchExpressions":[{"key":"rev","operator":"In","values":["a"]}]}`},
		{"node", podWith(`podCIDR: 10.0.0.0/24, podCIDRs: [10.0.1.0/24]`), `"podCIDRs":["10.0.0.0/24"]`},
		{"sa", `{metadata: {name: x}, secrets: [{name: s, kind: Secret}]}`, `"secrets":[{"name":"s"}]`},
	} {
		s, _ := objectstest.New(t)
		if got, err := createManifest(admin, t, s, c.kind, c.manifest); err != nil || !strings.Contains(got, c.want) {
			t.Errorf("%s:\n got %s, %v\nwant %s", c.manifest, got, err, c.want)
		}
	}
}

func TestPodsGetTheTopologyLabelsOfTheirNode(t *testing.T) {
	s, _ := objectstest.New(t)
	put(t, s, "node", `{metadata: {name: node, labels: {topology.kubernetes.io/zone: z, topology.kubernetes.io/region: r, other: o}}}`)
	put(t, s, "pod", `{metadata: {name: placed}, spec: {nodeName: node, `+oneContainer+`}}`)
	put(t, s, "pod", `{metadata: {name: bound}, spec: {`+oneContainer+`}}`)
	to := target(t, s, "pod", "bound")
	to.Subresource = "binding"
	binding := &corev1.Binding{Name: "bound", Target: corev1.ObjectReference{Kind: "Node", Name: "node"}}
	if _, err := s.Create(admin, to, binding, false); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"placed", "bound"} {
		stored, err := s.Get(admin, target(t, s, "pod", name), "")
		if err != nil {
			t.Fatal(err)
		}
		meta, err := stored.Meta()
		if err != nil || len(meta.Labels) != 2 || meta.Labels[corev1.LabelTopologyZone] != "z" || meta.Labels[corev1.LabelTopologyRegion] != "r" {
			t.Errorf("%s: labels %v, %v", name, meta.Labels, err)
		}
	}
}

func TestWarningsAreThoseOfKubernetes(t *testing.T) {
	for _, c := range []struct{ kind, manifest, want string }{
		{"pod", podWith(oneContainer + `, imagePullSecrets: [{}]`), `spec.imagePullSecrets[0].name: invalid empty name ""`},
		{"pod", podWith(oneContainer + `, nodeSelector: {beta.kubernetes.io/os: linux}`),
			`spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use "kubernetes.io/os" instead`},
		{"pod", podWith(oneContainer + `, topologySpreadConstraints: [{maxSkew: 1, topologyKey: k, whenUnsatisfiable: DoNotSchedule}]`),
			`spec.topologySpreadConstraints[0].labelSelector: a null labelSelector results in matching no pod`},
		{"pod", podWith(oneContainer + `, volumes: [{name: v, configMap: {name: m, items: [{key: a, path: p/q}, {key: b, path: p-}, {key: c, path: p}]}}]`),
			`volume "v" (ConfigMap "m"): overlapping paths: "p" with "p/q"`},
		{"pod", podWith(`containers: [{name: a, image: i, ports: [{containerPort: 1}]}, {name: b, image: i, ports: [{containerPort: 1}]}]`),
			`spec.containers[1].ports[0]: duplicate port definition with spec.containers[0].ports[0]`},
		{"secret", `{metadata: {name: x}, type: kubernetes.io/tls, stringData: {tls.crt: a, tls.key: a}}`, "tls: failed to find any PEM data in certificate input"},
	} {
		if got := warningsOf(t, c.kind, c.manifest); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: %q, want %s", c.manifest, got, c.want)
		}
	}
}

// warningsOf returns the warnings about a new object.
func warningsOf(t *testing.T, kind, manifest string) []string {
	t.Helper()
	s, _ := objectstest.New(t)
	var got []string
	ctx := objects.WithWarnings(admin, func(text string) { got = append(got, text) })
	if _, err := createManifest(ctx, t, s, kind, manifest); err != nil {
		t.Errorf("%s: %v", manifest, err)
	}
	return got
}

func TestVolumesThatNoNodeMountsGetAWarning(t *testing.T) {
	for source, want := range map[string]string{
		`flexVolume: {driver: a}`:        "spec.volumes[0].flexVolume: no node can mount this volume type",
		`rbd: {monitors: [a], image: a}`: "spec.volumes[0].rbd: deprecated in v1.28, non-functional in v1.31+",
	} {
		spec := oneContainer + `, volumes: [{name: v, ` + source + `}]`
		for kind, manifest := range map[string]string{"pod": podWith(spec), "deployment": deploymentWith(spec)} {
			if got := warningsOf(t, kind, manifest); len(got) != 1 || !strings.Contains(got[0], want) {
				t.Errorf("%s: %q, want %s", manifest, got, want)
			}
		}
	}
}

func TestLargeTLSKeysAreNotParsed(t *testing.T) {
	manifest := `{metadata: {name: x}, type: kubernetes.io/tls, stringData: {tls.crt: a, tls.key: ` + strings.Repeat("a", 5000) + `}}`
	if got := warningsOf(t, "secret", manifest); len(got) > 0 {
		t.Errorf("got %q, want no warning", got)
	}
}

func TestSomeKindsAcceptFinalizersWithoutADomain(t *testing.T) {
	s, _ := objectstest.New(t)
	for kind, rest := range map[string]string{"lease": `spec: {}`, "runtimeclass": `handler: a`, "pdb": `spec: {}`} {
		if _, err := createManifest(admin, t, s, kind, `{metadata: {name: x, finalizers: [mine]}, `+rest+`}`); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestABindingDoesNotRaceWithUpdatesOfItsNode(t *testing.T) {
	s, replica := objectstest.New(t)
	put(t, s, "node", `{metadata: {name: x}}`)
	put(t, s, "pod", podWith(oneContainer))
	replica.BeforeApply = func() {
		replica.BeforeApply = nil
		if err := mergePatch(t, s, "node", "status", `{status: {nodeInfo: {bootID: a}}}`); err != nil {
			t.Error(err)
		}
		replica.BeforeApply = func() { t.Error("the binding is retried") }
	}
	to := target(t, s, "pod", "x")
	to.Subresource = "binding"
	binding := &corev1.Binding{Name: "x", Target: corev1.ObjectReference{Kind: "Node", Name: "x"}}
	if _, err := s.Create(admin, to, binding, false); err != nil {
		t.Fatal(err)
	}
}
