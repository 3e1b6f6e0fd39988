package journal_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

func TestRecordsWhoChangedWhat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s, m := c.add(), configMap("default", "a", "one")
		m.Finalizers = []string{"example.com/keep"}
		c.create(admin, m)
		bob := access.WithUser(t.Context(), access.User{Name: "bob", Groups: []string{pki.GroupAdmins}, By: &access.User{Name: "root"}})
		c.patch(objects.WithManager(bob, "kubectl"), c.target(m), "", `{"data":{"key":"two"}}`)
		c.delete(admin, c.target(m))
		c.patch(controller, c.target(m), "", `{"metadata":{"finalizers":null}}`)

		changes := s.expect(admin, t, &request{Name: "a", WithObjects: true}, "CREATE ConfigMap a", "UPDATE ConfigMap a", "DELETE ConfigMap a").Changes
		update := changes[1]
		if e := update.Entries[0]; update.User != "bob" || update.Impersonator != "root" || update.Client != "kubectl" ||
			!strings.Contains(string(e.Before), `"key":"one"`) || !strings.Contains(string(e.After), `"key":"two"`) {
			t.Errorf("update: %v", update)
		}
		removal := s.expect(admin, t, &request{AfterId: changes[0].Id, IncludeControllers: true, WithObjects: true}, "REMOVE ConfigMap a").Changes[0]
		if e := removal.Entries[0]; !removal.Component || !e.Gone || changes[0].Entries[0].Gone || !strings.Contains(string(e.Before), `"kind":"ConfigMap"`) {
			t.Errorf("removal: %v", removal)
		}
		s.expect(admin, t, &request{Id: update.Id}, "UPDATE ConfigMap a")
		s.expect(admin, t, &request{User: "root"}, "UPDATE ConfigMap a")
	})
}

func TestGroupsAndPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.add()
		var changes []objects.Change
		for i := range 3 {
			m := configMap("default", fmt.Sprint("big-", i), strings.Repeat("x", 1000<<10))
			changes = append(changes, objects.Change{Target: objects.Target{Kind: c.target(m).Kind, Namespace: "default"}, Create: m})
		}
		c.create(admin, configMap("default", "first", ""))
		must(c.objects.Transact(admin, changes, false))(t)
		r := &request{Resource: "configmaps", Limit: 1}
		r.PageToken = s.expect(admin, t, r, "CREATE ConfigMap big-0", "CREATE ConfigMap big-1", "CREATE ConfigMap big-2").NextPageToken
		if next := s.expect(admin, t, r, "CREATE ConfigMap first").NextPageToken; next != "" {
			t.Errorf("the last page has the token %q", next)
		}
		// The size limit ends a page too.
		r = &request{Resource: "configmaps", WithObjects: true}
		r.PageToken = s.expect(admin, t, r, "CREATE ConfigMap big-0", "CREATE ConfigMap big-1", "CREATE ConfigMap big-2").NextPageToken
		s.expect(admin, t, r, "CREATE ConfigMap first")
	})
}

func TestSecretValuesAreNotRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		secret := &corev1.Secret{
			Namespace: "default", Name: "db", Annotations: map[string]string{
				corev1.LastAppliedConfigAnnotation: "hunter2", "kapp.k14s.io/original": `{"stringData":{"password":"hunter2"}}`, "team": "shop",
				"plain": "postgres://db:hunter2@db", "base64": "aHVudGVyMg==", "yaml": "stringData:\n  former: hunter1", "next": "new",
				"compressed": strings.Repeat("hunter", 100),
			},
			Data: map[string][]byte{"password": []byte("hunter2"), "user": []byte("hunter2"), "old": []byte("hunter2")},
		}
		c.create(admin, secret)
		c.patch(admin, c.target(secret), "", `{"data":{"password":"bmV3","old":null}}`)
		c.delete(admin, c.target(secret))
		changes := c.add().expect(admin, t, &request{Name: "db", WithObjects: true}, "CREATE Secret db", "UPDATE Secret db", "DELETE Secret db").Changes
		for _, change := range changes {
			e := change.Entries[0]
			objects := string(e.Before) + string(e.After)
			leaks := strings.Contains(objects, "hunter") || strings.Contains(objects, "aHVudGVy") ||
				(e.Action != historyv1.Action_ACTION_CREATE && strings.Contains(objects, `"next":"new"`))
			if leaks || !strings.Contains(objects, `"password":"","user":""`) || !strings.Contains(objects, `"team":"shop"`) {
				t.Errorf("%v: %s", e.Action, objects)
			}
		}
		if got := changes[1].Entries[0].ChangedKeys; !slices.Equal(got, []string{"old", "password"}) {
			t.Errorf("changed keys %v", got)
		}
	})
}

func TestCredentialsAreNotRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		after := c.replica.Store().Revision()
		for _, resource := range []string{"_tokens", "_bearers", "_rotation", "certificatesigningrequests.certificates.k8s.io"} {
			put := &storev1.Operation{Key: &storev1.Key{Resource: resource, Name: "a"}, Action: storev1.Action_ACTION_PUT, Value: []byte("key")}
			must(c.replica.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{put}}))(t)
		}
		c.create(admin, configMap("default", "a", ""))
		c.add().expect(admin, t, &request{AfterId: after, IncludeControllers: true}, "CREATE ConfigMap a")
	})
}

func controlledBy(kind string, owner *metav1.ObjectMeta, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "default", Name: name, OwnerReferences: []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: kind, Name: owner.Name, UID: owner.UID, Controller: new(true)},
	}}
}

func TestPodsAndEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.add()
		labels, spec := map[string]string{"app": "web"}, corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "web"}}}
		set := &appsv1.ReplicaSet{ObjectMeta: controlledBy("Deployment", &metav1.ObjectMeta{Name: "web", UID: "d"}, "web-1"), Spec: appsv1.ReplicaSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
		}}
		owner := c.create(controller, set)
		pod := &corev1.Pod{ObjectMeta: controlledBy("ReplicaSet", owner, "web-1-a"), Spec: spec}
		uid := c.create(controller, pod).UID
		c.patch(controller, c.target(set), "status", `{"status":{"replicas":1}}`)
		for _, state := range []string{"state", "lastState"} { // the same termination
			c.patch(admin, c.target(pod), "status", `{"status":{"containerStatuses":[{"name":"app","`+state+`":{"terminated":{"exitCode":137,"reason":"OOMKilled"}}}]}}`)
		}
		event := &corev1.Event{
			Namespace: "default", Name: "e", Type: "Warning", Reason: "BackOff", Count: 1,
			InvolvedObject: corev1.ObjectReference{Kind: "Pod", Namespace: "default", Name: pod.Name, UID: uid},
		}
		c.create(admin, event)
		c.patch(admin, c.target(event), "", `{"count":7}`)
		time.Sleep(time.Second)
		c.delete(admin, c.target(event))
		c.delete(controller, c.target(set))
		c.delete(controller, c.target(pod))

		s.expect(admin, t, &request{Workload: "web"})
		s.expect(admin, t, &request{WorkloadKind: "Deployment", Workload: "web", IncludeControllers: true},
			"CREATE ReplicaSet web-1", "CREATE Pod web-1-a", "DELETE ReplicaSet web-1", "DELETE Pod web-1-a")
		s.expect(admin, t, &request{OwnerUids: []string{string(owner.UID)}, IncludeControllers: true}, "CREATE Pod web-1-a", "DELETE Pod web-1-a")
		exits := s.expect(admin, t, &request{Actions: []historyv1.Action{historyv1.Action_ACTION_CONTAINER_EXIT}}, "CONTAINER_EXIT Pod web-1-a")
		if exit := exits.Changes[0].Entries[0].ContainerExit; exit.Container != "app" || exit.ExitCode != 137 || exit.Reason != "OOMKilled" {
			t.Errorf("exit %v", exit)
		}
		events := must(s.ListEvents(admin, &historyv1.ListEventsRequest{Workload: "web", Kind: "Pod", Type: "Warning"}))(t).Events
		if len(events) != 1 || events[0].Count != 7 || events[0].Name != pod.Name {
			t.Errorf("events %v", events)
		}
	})
}

const ships = `
metadata: {name: ships.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: ships, kind: Ship}
  versions: [{name: v1, served: true, storage: true, subresources: {status: {}},
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]`

func TestCustomResourceOutlivesItsCRD(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		definition := &apiextensionsv1.CustomResourceDefinition{}
		must(0, yaml.Unmarshal([]byte(ships), definition))(t)
		c.create(admin, definition)
		k, _ := c.objects.Kinds().ByShortName("ships")
		ship, target := k.New(), objects.Target{Kind: k, Namespace: "default"}
		must(0, json.Unmarshal([]byte(`{"apiVersion":"example.com/v1","kind":"Ship","metadata":{"name":"argo"},"spec":{"masts":1}}`), ship))(t)
		must(c.objects.Create(admin, target, ship, false))(t)
		target.Name = "argo"
		c.patch(admin, target, "status", `{"status":{"afloat":true}}`)
		c.patch(admin, target, "", `{"spec":{"masts":2}}`)
		c.delete(admin, target)
		c.delete(admin, c.target(definition))
		c.patch(admin, c.target(definition), "", `{"metadata":{"finalizers":null}}`)

		changes := c.add().expect(admin, t, &request{Resource: "ships.example.com", WithObjects: true}, "CREATE Ship argo", "UPDATE Ship argo", "DELETE Ship argo").Changes
		last := changes[0].Entries[0].Before
		if !json.Valid(last) || !strings.Contains(string(last), `"apiVersion":"example.com/v1"`) || !strings.Contains(string(last), `"spec":{"masts":2}`) {
			t.Errorf("last object: %s", last)
		}
	})
}
