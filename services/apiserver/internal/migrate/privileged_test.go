package migrate_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/migrate"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// oldCluster is a cluster at the floor.
type oldCluster struct {
	*objects.Service
	t       *testing.T
	replica *objectstest.Replica
}

func newCluster(t *testing.T) oldCluster {
	t.Helper()
	replica := objectstest.NewReplicaAtFloor()
	service, _ := objectstest.NewOver(t, replica)
	return oldCluster{service, t, replica}
}

// create creates objects from "KIND YAML". Namespaced objects are created in the namespace.
func (c oldCluster) create(namespace string, texts ...string) {
	c.t.Helper()
	for _, text := range texts {
		name, body, _ := strings.Cut(text, " ")
		k, _ := c.Kinds().ByShortName(name)
		obj := k.New()
		if err := yaml.UnmarshalStrict([]byte(body), obj); err != nil {
			c.t.Fatal(err)
		}
		target := objects.Target{Kind: k}
		if k.Namespaced {
			target.Namespace = namespace
		}
		if _, err := c.Create(objectstest.As(pki.AdminIdentity()), target, obj, false); err != nil {
			c.t.Fatal(err)
		}
	}
}

// finish marks a pod as succeeded.
func (c oldCluster) finish(namespace, name string) {
	c.t.Helper()
	k, _ := c.Kinds().ByShortName("pod")
	target := objects.Target{Kind: k, Namespace: namespace, Name: name, Subresource: "status"}
	patch := objects.Patch{Type: types.MergePatchType, Data: []byte(`{"status": {"phase": "Succeeded"}}`)}
	if _, err := c.Patch(objectstest.As(pki.AdminIdentity()), target, patch, false); err != nil {
		c.t.Fatal(err)
	}
}

// current returns the cluster with its current view.
func (c oldCluster) current() migrate.Cluster {
	return migrate.Cluster{Objects: c.Service, Store: c.replica, View: c.replica.Store().View(), Logger: slog.New(slog.DiscardHandler)}
}

func (c oldCluster) beforeRaise(to uint32) {
	c.t.Helper()
	if err := migrate.BeforeRaise(objectstest.As(pki.ServerIdentity("s1")), c.current(), to); err != nil {
		c.t.Fatal(err)
	}
}

func (c oldCluster) enforced(namespace string) string {
	c.t.Helper()
	k, _ := c.Kinds().ByShortName("namespace")
	stored, err := c.Get(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: k, Name: namespace}, "")
	if err != nil {
		c.t.Fatal(err)
	}
	obj, err := stored.Decode()
	if err != nil {
		c.t.Fatal(err)
	}
	return obj.GetLabels()["pod-security.kubernetes.io/enforce"]
}

func TestOnlyNamespacesThatNeedItBecomePrivileged(t *testing.T) {
	const (
		hostSpec = `{hostNetwork: true, containers: [{name: a, image: a}]}`
		hostPod  = `pod {metadata: {name: a}, spec: ` + hostSpec + `}`
		template = `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: ` + hostSpec + `}`
		workload = `deployment {metadata: {name: web}, spec: {` + template + `}}`
		history  = `replicaset {metadata: {name: web-1, ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: u, controller: true}]},
  spec: {replicas: 0, ` + template + `}}`
	)
	bind := func(role, subject string) string {
		return fmt.Sprintf(`rolebinding {metadata: {name: b}, roleRef: {kind: ClusterRole, name: %s}, subjects: [%s]}`, role, subject)
	}
	editor := bind("write", `{kind: User, name: ann}`)
	cases := map[string]struct {
		label, want string
		objects     []string
	}{
		"pod":             {want: "privileged", objects: []string{hostPod, editor}},
		"group":           {want: "privileged", objects: []string{workload, bind("write", `{kind: Group, name: dev}`)}},
		"service-account": {want: "privileged", objects: []string{workload, bind("write", `{kind: ServiceAccount, name: git}`)}},
		"one-name":        {want: "privileged", objects: []string{workload, bind("deploy-web", `{kind: User, name: ci}`)}},
		"explicit":        {label: "baseline", want: "baseline", objects: []string{workload, editor}},
		"ordinary":        {objects: []string{`pod {metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}`, editor}},
		"history":         {objects: []string{history, editor}},
		"finished":        {objects: []string{hostPod, editor}},
		"no-users":        {objects: []string{workload}},
		"reader":          {objects: []string{workload, bind("read", `{kind: User, name: ann}`)}},
		"operator":        {objects: []string{workload, bind("write", `{kind: User, name: operator}`)}},
	}
	c := newCluster(t)
	c.create("",
		`clusterrole {metadata: {name: write}, rules: [{apiGroups: ["", apps], resources: [pods, deployments], verbs: ["*"]}]}`,
		`clusterrole {metadata: {name: read}, rules: [{apiGroups: ["", apps], resources: [pods, deployments], verbs: [get]}]}`,
		`clusterrole {metadata: {name: deploy-web}, rules: [{apiGroups: [apps], resources: [deployments], resourceNames: [web], verbs: [patch]}]}`,
		"cluster"+bind("write", `{kind: User, name: operator}`))
	for name, test := range cases {
		labels := ""
		if test.label != "" {
			labels = "pod-security.kubernetes.io/enforce: " + test.label
		}
		c.create("", fmt.Sprintf("namespace {metadata: {name: %s, labels: {%s}}}", name, labels))
		c.create(name, test.objects...)
	}
	c.finish("finished", "a")

	c.beforeRaise(level.NamespaceBoundary - 1)
	if got := c.enforced("pod"); got != "" {
		t.Errorf("another level's raise set the label %q", got)
	}
	for range 2 {
		c.beforeRaise(level.NamespaceBoundary)
		for name, test := range cases {
			if got := c.enforced(name); got != test.want {
				t.Errorf("namespace %s enforces %q, want %q", name, got, test.want)
			}
		}
	}
}
