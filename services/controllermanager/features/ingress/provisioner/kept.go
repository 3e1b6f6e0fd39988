package provisioner

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	// keptKey is the ConfigMap key of Kept.
	keptKey = "kept.json"
	// keptManager owns the restored settings, as the administrator's client did before.
	keptManager = "muster-ingress-kept"
	// restoring is the appliedAnnotation of an object whose restored settings fieldManager still owns.
	restoring = "restoring"
)

// Kept has the settings that administrators have added to the proxies and their Services. The settings outlive those
// objects, because a route would otherwise return without its source ranges, or take a load balancer for its client.
type Kept struct {
	Proxies  Additions            `json:"proxies,omitzero"`
	Services map[string]Additions `json:"services,omitempty"`
}

// Additions are the settings of one object that Muster never sets.
type Additions struct {
	SourceRanges []string            `json:"sourceRanges,omitempty"`
	Annotations  map[string]string   `json:"annotations,omitempty"`
	Env          []corev1.EnvVar     `json:"env,omitempty"`
	Limits       corev1.ResourceList `json:"limits,omitempty"`
}

// IsZero reports whether there is no setting.
func (a Additions) IsZero() bool {
	return len(a.SourceRanges)+len(a.Annotations)+len(a.Env)+len(a.Limits) == 0
}

func (k Kept) isEmpty() bool { return k.Proxies.IsZero() && len(k.Services) == 0 }

func keptIn(configMap *corev1.ConfigMap) (k Kept, err error) {
	if configMap == nil || configMap.Data[keptKey] == "" {
		return k, nil
	}
	if err := bounded.UnmarshalJSON([]byte(configMap.Data[keptKey]), &k); err != nil {
		return k, fmt.Errorf("read the proxies' settings, without which no route is served; correct or remove %s in ConfigMap %s/%s: %w",
			keptKey, configMap.Namespace, configMap.Name, err)
	}
	return k, nil
}

// store puts the settings into the data of a ConfigMap.
func (k Kept) store(data map[string]string) {
	delete(data, keptKey)
	if !k.isEmpty() {
		text, _ := json.Marshal(k) // It is plain data.
		data[keptKey] = string(text)
	}
}

// updated returns k with the current settings of the objects that exist. proxies may be nil.
func (k Kept) updated(proxies *appsv1.DaemonSet, services []*corev1.Service) Kept {
	next := Kept{Proxies: k.Proxies, Services: map[string]Additions{}}
	maps.Copy(next.Services, k.Services)
	if proxies != nil {
		next.Proxies = additionsOf(proxies)
	}
	for _, s := range services {
		next.Services[s.Name] = additionsOf(s)
	}
	maps.DeleteFunc(next.Services, func(_ string, a Additions) bool { return a.IsZero() })
	return next
}

func additionsOf(obj sdk.Object) (a Additions) {
	switch obj := obj.(type) {
	case *appsv1.DaemonSet:
		for _, c := range obj.Spec.Template.Spec.Containers {
			if c.Name == proxyName {
				a.Env = c.Env
				a.Limits = c.Resources.Limits
			}
		}
	case *corev1.Service:
		a.SourceRanges = obj.Spec.LoadBalancerSourceRanges
		if obj.Name == ingressconfig.IngressFrontend { // A Gateway has its Service's annotations in its spec.
			a.Annotations = maps.Clone(obj.Annotations)
			maps.DeleteFunc(a.Annotations, func(key, _ string) bool {
				return key == appliedAnnotation || strings.HasPrefix(key, "kubectl.kubernetes.io/")
			})
		}
	}
	return a
}

// addTo adds the settings to the manifest of a Service or of the DaemonSet.
func (a Additions) addTo(manifest map[string]any) {
	spec := section(manifest, "spec")
	if len(a.SourceRanges) > 0 {
		spec["loadBalancerSourceRanges"] = a.SourceRanges
	}
	for key, value := range a.Annotations {
		section(manifest, "metadata", "annotations")[key] = value
	}
	if len(a.Env)+len(a.Limits) == 0 {
		return
	}
	pod := section(spec, "template", "spec")
	if pod["containers"] == nil {
		pod["containers"] = []any{map[string]any{"name": proxyName}}
	}
	container := pod["containers"].([]any)[0].(map[string]any)
	if len(a.Env) > 0 {
		container["env"] = a.Env
	}
	if len(a.Limits) > 0 {
		section(container, "resources")["limits"] = a.Limits
	}
}

// section returns a nested map, which it creates if necessary.
func section(fields map[string]any, path ...string) map[string]any {
	for _, name := range path {
		if fields[name] == nil {
			fields[name] = map[string]any{}
		}
		fields = fields[name].(map[string]any)
	}
	return fields
}

// applyKeeping is like apply, but creates an object together with its earlier settings, so that it is never without them.
// The next reconcile hands the settings over to keptManager, or a later apply would remove them.
func applyKeeping[T sdk.Object](ctx context.Context, client *sdk.Client, cache *informer.Informer[T], obj T, kept Additions) error {
	want, err := manifestOf(obj)
	if err != nil {
		return err
	}
	have, exists := cache.Get(obj.GetNamespace(), obj.GetName())
	switch {
	case !exists && !kept.IsZero():
		kept.addTo(want)
		section(want, "metadata", "annotations")[appliedAnnotation] = restoring
		return send[T](ctx, client, fieldManager, want)
	case exists && have.GetAnnotations()[appliedAnnotation] == restoring:
		added := map[string]any{"apiVersion": want["apiVersion"], "kind": want["kind"], "metadata": map[string]any{
			"namespace": have.GetNamespace(), "name": have.GetName(), "resourceVersion": have.GetResourceVersion(),
		}}
		additionsOf(have).addTo(added)
		if err := send[T](ctx, client, keptManager, added); err != nil {
			return err
		}
	}
	return apply(ctx, client, cache, obj)
}
