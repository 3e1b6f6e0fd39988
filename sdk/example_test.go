package sdk_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func newConfigMap(name string, data map[string]string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "default", Name: name, Labels: map[string]string{"example": name}, Data: data}
}

func ExampleDial() {
	tls, err := sdk.LoadTLS("ca.crt", "admin.crt", "admin.key")
	if err != nil {
		log.Fatal(err)
	}
	client, err := sdk.Dial(sdk.Config{
		Servers:   []string{"10.0.0.1:6442", "10.0.0.2:6442", "10.0.0.3:6442"}, // The client uses one at a time.
		TLS:       tls,
		UserAgent: "example/1.0",
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for node, err := range sdk.All[*corev1.Node](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(node.Name)
	}
}

// The client uses the object types of k8s.io/api and the errors of k8s.io/apimachinery.
func Example() {
	ctx := context.Background()
	client, cleanup := sdktest.Connect()
	defer cleanup()

	created, err := sdk.Create(ctx, client, newConfigMap("settings", map[string]string{"color": "red"}))
	if err != nil {
		log.Fatal(err)
	}
	created.Data["color"] = "blue"
	if _, err := sdk.Update(ctx, client, created); err != nil {
		log.Fatal(err)
	}
	// created now has a stale resourceVersion, so a second update conflicts.
	_, err = sdk.Update(ctx, client, created)
	fmt.Println("conflict:", apierrors.IsConflict(err))

	got, err := sdk.Get[*corev1.ConfigMap](ctx, client, "default", "settings")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("color:", got.Data["color"])
	if err := sdk.Delete[*corev1.ConfigMap](ctx, client, "default", "settings", sdk.DeleteOptions{UID: got.UID}); err != nil {
		log.Fatal(err)
	}
	_, err = sdk.Get[*corev1.ConfigMap](ctx, client, "default", "settings")
	fmt.Println("not found:", apierrors.IsNotFound(err))
	// Output:
	// conflict: true
	// color: blue
	// not found: true
}

// All pages through a long list at one revision.
func ExampleAll() {
	ctx := context.Background()
	client, cleanup := sdktest.Connect()
	defer cleanup()
	for i := range 5 {
		cm := newConfigMap(fmt.Sprintf("page-%d", i), nil)
		cm.Labels = map[string]string{"example": "all"}
		if _, err := sdk.Create(ctx, client, cm); err != nil {
			log.Fatal(err)
		}
	}
	opts := sdk.ListOptions{Namespace: "default", LabelSelector: "example=all", Limit: 2}
	for cm, err := range sdk.All[*corev1.ConfigMap](ctx, client, opts) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(cm.Name)
	}
	deleted, err := sdk.DeleteCollection[*corev1.ConfigMap](ctx, client, opts, sdk.DeleteOptions{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(deleted), "deleted")
	// Output:
	// page-0
	// page-1
	// page-2
	// page-3
	// page-4
	// 5 deleted
}

// A watch can start with the existing objects, and resumes on another server if its server fails. Informers
// are built on it.
func ExampleWatch() {
	ctx := context.Background()
	client, cleanup := sdktest.Connect()
	defer cleanup()
	if _, err := sdk.Create(ctx, client, newConfigMap("watched", nil)); err != nil {
		log.Fatal(err)
	}
	opts := sdk.WatchOptions{Namespace: "default", LabelSelector: "example=watched", SendInitialEvents: true}
	for event, err := range sdk.Watch[*corev1.ConfigMap](ctx, client, opts).All() {
		if err != nil {
			log.Fatal(err)
		}
		switch {
		case event.InitialEventsEnd:
			fmt.Println("initial events complete")
			if err := sdk.Delete[*corev1.ConfigMap](ctx, client, "default", "watched", sdk.DeleteOptions{}); err != nil {
				log.Fatal(err)
			}
		case event.Type != sdk.Bookmark:
			fmt.Println(event.Type, event.Object.Name)
		}
		if event.Type == sdk.Deleted {
			break
		}
	}
	// Output:
	// ADDED watched
	// initial events complete
	// DELETED watched
}

// Server-side apply sets the fields of one manager and preserves those of other managers.
func ExampleApply() {
	ctx := context.Background()
	client, cleanup := sdktest.Connect()
	defer cleanup()

	manifest := []byte(`
apiVersion: v1
kind: ConfigMap
metadata: {name: applied, namespace: default}
data: {color: red}
`)
	if _, err := sdk.Apply[*corev1.ConfigMap](ctx, client, "color-manager", manifest); err != nil {
		log.Fatal(err)
	}
	// Apply as a second manager. The manifest can also be a k8s.io/api object or a client-go apply
	// configuration.
	size := map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]string{"name": "applied", "namespace": "default"},
		"data": map[string]string{"size": "large"},
	}
	both, err := sdk.Apply[*corev1.ConfigMap](ctx, client, "size-manager", size)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(both.Data)
	_ = sdk.Delete[*corev1.ConfigMap](ctx, client, "default", "applied", sdk.DeleteOptions{})
	// Output: map[color:red size:large]
}

// A transaction applies all of its operations or none.
func ExampleTransaction() {
	ctx := context.Background()
	client, cleanup := sdktest.Connect()
	defer cleanup()

	var tx sdk.Transaction
	tx.Create(newConfigMap("left", nil)).Create(newConfigMap("right", nil)).Create(newConfigMap("left", nil))
	_, err := tx.Commit(ctx, client)
	if refused, ok := errors.AsType[*sdk.RefusedError](err); ok {
		fmt.Println(refused.Index, refused.Operation)
		fmt.Println("already exists:", apierrors.IsAlreadyExists(err))
	}

	var retry sdk.Transaction
	retry.Create(newConfigMap("left", nil)).Create(newConfigMap("right", nil))
	done, err := retry.Commit(ctx, client)
	if err != nil {
		log.Fatal(err)
	}
	right, err := sdk.Stored[*corev1.ConfigMap](done, 1)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(right.Name, done.Changes[1])

	var undo sdk.Transaction
	undo.Delete(right).Add(sdk.DeleteOp[*corev1.ConfigMap]("default", "left", sdk.DeleteOptions{}))
	if _, err := undo.Commit(ctx, client); err != nil {
		log.Fatal(err)
	}
	// Output:
	// 2 create k8s.io.api.core.v1.ConfigMap default/left
	// already exists: true
	// right CHANGE_CREATED
}
