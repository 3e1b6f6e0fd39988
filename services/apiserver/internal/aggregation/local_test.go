package aggregation_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// cluster has an aggregator that runs in virtual time.
type cluster struct {
	*testing.T
	objects *objects.Service
	replica *objectstest.Replica
}

func start(t *testing.T, replica *objectstest.Replica) cluster {
	t.Helper()
	s, _ := objectstest.NewOver(t, replica)
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	a, err := aggregation.New(aggregation.Config{
		Objects: s, Store: replica.Store(), Finder: podproxy.New(s, nil), Authority: ca, Name: "s1", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- a.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return cluster{t, s, replica}
}

func (c cluster) target(obj registry.Object, name string) objects.Target {
	k, _ := c.objects.Kinds().Of(obj)
	return objects.Target{Kind: k, Name: name}
}

// api returns an APIService; nil is that there is none.
func (c cluster) api(name string) *apiregistrationv1.APIService {
	c.Helper()
	stored, err := c.objects.Get(objectstest.As(pki.AdminIdentity()), c.target(&apiregistrationv1.APIService{}, name), "")
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		c.Fatal(err)
	}
	obj, err := stored.Decode()
	if err != nil {
		c.Fatal(err)
	}
	return obj.(*apiregistrationv1.APIService)
}

func (c cluster) must(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// Each version that is served has an APIService for as long, which is put right if it is changed.
func TestLocalAPIServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, objectstest.NewReplica())
		admin := objectstest.As(pki.AdminIdentity())
		time.Sleep(5 * time.Second)
		if apps := c.api("v1.apps"); apps == nil || apps.Spec.GroupPriorityMinimum != 17800 || apps.Status.Conditions[0].Reason != "Local" {
			t.Errorf("v1.apps is %+v", apps)
		}
		if c.api("v1.") == nil || c.api("v1.apiregistration.k8s.io") != nil {
			t.Error("the core group has none, or APIServices have one themselves")
		}
		if c.api("v1beta1.metrics.k8s.io") != nil {
			t.Error("who installs metrics-server finds an APIService of somebody else's")
		}

		definition := &apiextensionsv1.CustomResourceDefinition{Name: "things.a.example", Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: "a.example", Scope: apiextensionsv1.ClusterScoped, Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "things", Kind: "Thing"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1", Served: true, Storage: true, Schema: &apiextensionsv1.CustomResourceValidation{
				OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object"},
			}}},
		}}
		c.must(c.objects.Create(admin, c.target(definition, ""), definition, false))
		time.Sleep(5 * time.Second)
		things := c.api("v1.a.example")
		if things == nil || things.Spec.GroupPriorityMinimum != 1000 {
			t.Fatalf("a defined version has %+v", things)
		}
		things.Spec.VersionPriority = 1
		c.must(c.objects.Update(admin, c.target(things, things.Name), things, false))
		revision := c.replica.Store().View().Revision()
		time.Sleep(time.Minute)
		if got := c.api("v1.a.example"); got.Spec.VersionPriority != 100 {
			t.Errorf("a changed priority stays: %+v", got.Spec)
		}
		if now := c.replica.Store().View().Revision(); now != revision+1 {
			t.Errorf("one correction takes %d writes", now-revision)
		}

		c.must(c.objects.Delete(admin, c.target(definition, definition.Name), metav1.DeleteOptions{}))
		stored, err := c.objects.Get(admin, c.target(definition, definition.Name), "")
		c.must(stored, err)
		ended, err := stored.Decode()
		c.must(ended, err)
		ended.SetFinalizers(nil)
		c.must(c.objects.Update(admin, c.target(definition, definition.Name), ended, false))
		time.Sleep(5 * time.Second)
		if got := c.api("v1.a.example"); got != nil {
			t.Errorf("nothing is served, and there is %+v", got)
		}
	})
}

func TestSort(t *testing.T) {
	all := []schema.GroupVersion{
		{Group: "b.example", Version: "v1"}, {Group: "a.example", Version: "v1beta1"}, {Group: "batch", Version: "v1"}, {Version: "v1"},
		{Group: "a.example", Version: "v1"}, {Group: "autoscaling", Version: "v1"}, {Group: "autoscaling", Version: "v2"},
	}
	var none *aggregation.Aggregator
	none.Sort(all, func(gv schema.GroupVersion) bool { return len(gv.Group) == len("a.example") })
	got := ""
	for _, gv := range all {
		got += gv.String() + " "
	}
	if want := "v1 autoscaling/v2 autoscaling/v1 batch/v1 a.example/v1 a.example/v1beta1 b.example/v1 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
