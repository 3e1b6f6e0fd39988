package provisioner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

const (
	// portMapKey is the ConfigMap key of the PortMap.
	portMapKey = "ports.json"
	// maxRejectionBytes limits a rejection message, which may quote user input.
	maxRejectionBytes = 512
	// maxRejections limits their number, because they share a ConfigMap with the port map that all frontends need.
	maxRejections = 200
	// retryInterval is how soon an invalid Service is retried. Admission policies also report Invalid, and this
	// controller does not watch them.
	retryInterval = time.Minute
)

// portMapIn reads the port map. A missing or corrupt map is rebuilt from the Services.
func portMapIn(configMap *corev1.ConfigMap) (l PortMap) {
	if configMap != nil && bounded.UnmarshalJSON([]byte(configMap.Data[portMapKey]), &l) != nil {
		return PortMap{}
	}
	return l
}

// keep stores the administrators' settings, and returns the ConfigMap, which may not exist. isStored is false after an
// error, or if the cache is stale.
func (c *Controller) keep(ctx context.Context, kept Kept, configMap *corev1.ConfigMap) (_ *corev1.ConfigMap, isStored bool, err error) {
	if configMap == nil && kept.isEmpty() {
		return nil, true, nil
	}
	entries := map[string]string{}
	if configMap != nil {
		maps.Copy(entries, configMap.Data)
	}
	kept.store(entries)
	configMap, err = c.writeConfigMap(ctx, configMap, entries)
	return configMap, configMap != nil, err
}

// provision applies the plan, and records rejections for the shards' controllers to report. An error in one
// frontend does not block the others.
func (c *Controller) provision(ctx context.Context, plan *Plan, configMap *corev1.ConfigMap) error {
	portMap, err := json.Marshal(plan.PortMap)
	if err != nil {
		return err
	}
	entries := map[string]string{}
	if configMap != nil {
		maps.Copy(entries, configMap.Data)
	}
	entries[portMapKey] = string(portMap)
	if configMap, err = c.writeConfigMap(ctx, configMap, entries); configMap == nil {
		return err
	}
	running := c.run(ctx, plan.Proxies, plan.Kept.Proxies)
	errs := []error{running}
	for _, s := range plan.Services {
		err := applyKeeping(ctx, c.client, c.services.Informer, s, plan.Kept.Services[s.Name])
		if why := errors.Join(err, running); configstore.IsRejection(err) || configstore.IsRejection(running) {
			plan.Rejected[s.Name] = why.Error()
		}
		if apierrors.IsInvalid(err) {
			plan.RequeueAfter = retryInterval
		} else {
			errs = append(errs, err)
		}
	}
	entries = configMapData(portMap, plan.Rejected)
	plan.Kept.store(entries)
	_, err = c.writeConfigMap(ctx, configMap, entries)
	return errors.Join(append(errs, err)...)
}

func configMapData(portMap []byte, rejected map[string]string) map[string]string {
	entries := map[string]string{portMapKey: string(portMap)}
	for _, frontend := range slices.Sorted(maps.Keys(rejected)) {
		if why := rejected[frontend]; len(entries) <= maxRejections || frontend == ingressconfig.IngressFrontend {
			entries[configstore.RejectedPrefix+frontend] = clip.Bytes(why, maxRejectionBytes)
		}
	}
	return entries
}

// run applies the proxies' RBAC objects, and then their DaemonSet.
func (c *Controller) run(ctx context.Context, proxies *appsv1.DaemonSet, kept Additions) error {
	if proxies == nil {
		return nil
	}
	account, binding, clusterBinding := rbacObjects()
	err := errors.Join(apply(ctx, c.client, c.accounts, account), apply(ctx, c.client, c.bindings, binding), apply(ctx, c.client, c.clusterBindings, clusterBinding))
	if err != nil {
		return err
	}
	return applyKeeping(ctx, c.client, c.sets, proxies, kept)
}

// writeConfigMap stores data in the frontends' ConfigMap and returns the ConfigMap. It returns nil without an
// error if the cache is stale. The next reconcile starts when the cache catches up.
func (c *Controller) writeConfigMap(ctx context.Context, configMap *corev1.ConfigMap, data map[string]string) (stored *corev1.ConfigMap, err error) {
	switch {
	case configMap == nil:
		stored, err = sdk.Create(ctx, c.client, &corev1.ConfigMap{ObjectMeta: meta(ingressconfig.Namespace, configstore.FrontendsConfigMap), Data: data})
	case maps.Equal(configMap.Data, data):
		return configMap, nil
	default:
		configMap = configMap.DeepCopy()
		configMap.Data = data
		stored, err = sdk.Update(ctx, c.client, configMap)
	}
	if err == nil {
		return stored, nil
	}
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return nil, nil
	}
	return nil, fmt.Errorf("store the port map of the ingress proxies: %w", err)
}
