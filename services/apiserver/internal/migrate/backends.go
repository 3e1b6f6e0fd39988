package migrate

import (
	"context"
	"fmt"
	"path"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// shareBackends annotates each Service that the routes of other namespaces use, or its namespace if there is no Service. It reads the proxies'
// configuration, so a route that Muster does not serve gets no grant.
func shareBackends(ctx context.Context, c Cluster) error {
	destinations, err := servedDestinations(c.View)
	if err != nil || len(destinations) == 0 {
		return err
	}
	rule, err := c.grantRule()
	if err != nil {
		return err
	}
	users := map[state.Key][]string{}
	for to := range destinations {
		for _, denial := range to.denials(c.View, rule) {
			key := state.Key{Resource: "namespaces", Name: denial.Namespace}
			if denial.Service != "" && !denial.Missing {
				key = state.Key{Resource: "services", Namespace: denial.Namespace, Name: denial.Service}
			}
			users[key] = append(users[key], to.Namespace)
		}
	}
	for key, namespaces := range users {
		if err := c.share(ctx, key, namespaces); err != nil {
			return err
		}
	}
	return nil
}

// destination is a host, or else a Service, that a route uses.
type destination struct {
	backendgrant.Use
	host    string
	service state.Key
}

func (d destination) denials(view state.View, rule *backendgrant.Rule) []backendgrant.Denial {
	if d.service.Name == "" {
		_, denials := rule.Host(d.host, d.Use)
		return denials
	}
	var service corev1.Service
	e, exists := view.Get(d.service)
	if !exists || service.Unmarshal(e.Value()) != nil { // grantRule has decoded all Services.
		return nil
	}
	return rule.Endpoints(&service, d.Use)
}

func servedDestinations(view state.View) (map[destination]bool, error) {
	all := map[destination]bool{}
	for e := range view.List("secrets", ingressconfig.Namespace) {
		var secret corev1.Secret
		if err := secret.Unmarshal(e.Value()); err != nil {
			return nil, fmt.Errorf("decode secret %s/%s: %w", e.Key.Namespace, e.Key.Name, err)
		}
		shard, err := ingressconfig.Read(&secret)
		if secret.Type != ingressconfig.SecretType || err != nil { // The proxies do not serve it either.
			continue
		}
		for d := range shard.Destinations() {
			to := destination{Namespace: d.Source.Namespace, ForAuth: d.Auth != nil}
			if d.Auth != nil {
				to.host = d.Auth.Host()
			} else {
				to.host = d.Backend.Host()
				to.service = state.Key{Resource: "services", Namespace: d.Backend.Namespace, Name: d.Backend.Service}
			}
			all[to] = true
		}
	}
	return all, nil
}

func (c Cluster) grantRule() (*backendgrant.Rule, error) {
	network, err := cluster.NetworkingOf(c.View)
	if err != nil {
		return nil, err
	}
	index := backendgrant.Index{}
	for _, resource := range []string{"namespaces", "services", "endpointslices." + discoveryv1.GroupName, "pods"} {
		k, ok := c.Objects.Kinds().ByStoreResource(resource)
		if !ok {
			return nil, fmt.Errorf("%s are not served", resource)
		}
		for e := range c.View.List(resource, "") {
			obj, err := decode(k, e)
			if err != nil {
				return nil, err
			}
			index.Add(obj)
		}
	}
	return &backendgrant.Rule{Objects: index, Domain: network.OrDefault().Domain}, nil
}

// share adds to the grants of a Service or a Namespace. It reads the object again, because an earlier step may have changed it.
func (c Cluster) share(ctx context.Context, key state.Key, users []string) error {
	if _, exists := c.View.Get(key); !exists {
		return nil
	}
	k, _ := c.Objects.Kinds().ByStoreResource(key.Resource) // grantRule has found it.
	target := objects.Target{Kind: k, Namespace: key.Namespace, Name: key.Name}
	stored, err := c.Objects.Get(ctx, target, "")
	if err != nil {
		return fmt.Errorf("get %s %s: %w", k.Singular, key.Name, err)
	}
	obj, err := stored.Decode()
	if err != nil {
		return fmt.Errorf("decode %s %s: %w", k.Singular, key.Name, err)
	}
	grantees := backendgrant.Join(append(backendgrant.Grantees(obj), users...)...)
	if err := c.setAt(ctx, target, obj.GetResourceVersion(), "annotations", ingressconfig.ShareBackendsKey, grantees); err != nil {
		return err
	}
	c.Logger.Warn("backends were shared, because routes of other namespaces use them; remove the annotation to deny that",
		"type", k.Singular, "name", path.Join(key.Namespace, key.Name), "annotation", ingressconfig.ShareBackendsKey, "with", grantees)
	return nil
}
