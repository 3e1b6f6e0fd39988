package controller_test

import (
	"context"
	"fmt"
	"log"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

// greeter adds a greeting to each ConfigMap that has a "name" key.
type greeter struct {
	client     *sdk.Client
	configMaps *informer.Informer[*corev1.ConfigMap]
}

func (g *greeter) Name() string { return "greeter" }

func (g *greeter) Inputs() []controller.Input {
	return []controller.Input{controller.For(controller.Self[*corev1.ConfigMap])}
}

func (g *greeter) Outputs() []string { return []string{"configmaps"} }

func (g *greeter) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	cm, ok := g.configMaps.Get(req.Namespace, req.Name)
	if !ok || cm.Data["name"] == "" || cm.Data["greeting"] != "" {
		return controller.Result{}, nil
	}
	cm = cm.DeepCopy() // Cached objects are shared and must not be modified.
	cm.Data["greeting"] = "hello, " + cm.Data["name"]
	_, err := sdk.Update(ctx, g.client, cm)
	if apierrors.IsConflict(err) {
		err = nil // The conflicting change triggers another reconciliation.
	}
	return controller.Result{}, err
}

func Example() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	client, cleanup := sdktest.Connect()
	defer cleanup()

	caches := controller.NewCaches(controller.CachesConfig{Client: client})
	g := &greeter{client: client, configMaps: controller.Cache[*corev1.ConfigMap](caches)}
	runner, err := controller.NewRunner(controller.RunnerConfig{Controllers: []controller.Controller{g}, Caches: caches})
	if err != nil {
		log.Fatal(err)
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return caches.Run(groupCtx) })
	group.Go(func() error { return runner.Run(groupCtx) })

	_, err = sdk.Create(ctx, client, &corev1.ConfigMap{Namespace: "default", Name: "greeted", Data: map[string]string{"name": "Ada"}})
	if err != nil {
		log.Fatal(err)
	}
	opts := sdk.WatchOptions{Namespace: "default", FieldSelector: "metadata.name=greeted", SendInitialEvents: true}
	for event, err := range sdk.Watch[*corev1.ConfigMap](ctx, client, opts).All() {
		if err != nil {
			log.Fatal(err)
		}
		if event.Type != sdk.Bookmark && event.Object.Data["greeting"] != "" {
			fmt.Println(event.Object.Data["greeting"])
			break
		}
	}
	if err := sdk.Delete[*corev1.ConfigMap](ctx, client, "default", "greeted", sdk.DeleteOptions{}); err != nil {
		log.Fatal(err)
	}
	cancel()
	if err := group.Wait(); err != nil {
		log.Fatal(err)
	}
	// Output: hello, Ada
}
