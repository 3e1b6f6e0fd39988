// Package sharednet lets a Compose project join another project's network that has its default name, such as
// proxy_default. Such a network is private, because its members can define names for each other. A user who may write to the
// owner's namespace shares it there, and a ConfigMap makes the owner's next `up` keep it shared.
package sharednet

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

const (
	managed = translate.LabelManagedBy + "=" + translate.Manager
	// markerKey has the network's name in the ConfigMap.
	markerKey = "network"
)

// Marker returns the name of the ConfigMap that shares a network. It belongs to no project, and so outlasts `down`.
func Marker(network string) string {
	return "shared-network-" + path.Base(translate.NetworkLabel(network))
}

// Shared returns the networks that the ConfigMaps of a namespace share.
func Shared(configMaps []*corev1.ConfigMap) (networks []string) {
	for _, c := range configMaps {
		if network := c.Data[markerKey]; c.Name == Marker(network) {
			networks = append(networks, network)
		}
	}
	return networks
}

// Member is a project on a network.
type Member struct {
	Namespace, Project string
	// Private is true if the project has yet to share the network.
	Private bool

	network string
	updates []sdk.Operation
}

// Members returns the projects on a network. If the user cannot list all namespaces, complete is false, and the result
// has only the project that the network is named after.
func Members(ctx context.Context, api *sdk.Client, network string) (members []*Member, complete bool, err error) {
	members, err = membersIn(ctx, api, metav1.NamespaceAll, network)
	if !apierrors.IsForbidden(err) {
		return members, true, err
	}
	for i := range network {
		if network[i] != '_' {
			continue
		}
		found, err := membersIn(ctx, api, translate.Name(network[:i]), network)
		if err != nil && !apierrors.IsForbidden(err) {
			return nil, false, err
		}
		members = append(members, found...)
	}
	return members, false, nil
}

func membersIn(ctx context.Context, api *sdk.Client, namespace, network string) (members []*Member, _ error) {
	options := sdk.ListOptions{Namespace: namespace, LabelSelector: managed}
	policies, err := sdk.List[*networkingv1.NetworkPolicy](ctx, api, options)
	if err != nil {
		return nil, err
	}
	services, err := sdk.List[*corev1.Service](ctx, api, options)
	if err != nil {
		return nil, err
	}
	byProject := map[string]*Member{}
	for _, policy := range policies.Items {
		peers := peersOn(policy, network)
		if len(peers) == 0 {
			continue
		}
		id := projectOf(policy)
		if byProject[id] == nil {
			byProject[id] = &Member{Namespace: policy.Namespace, Project: policy.Labels[translate.LabelProject], network: network}
		}
		byProject[id].addPolicy(policy, peers)
	}
	for _, service := range services.Items {
		if member := byProject[projectOf(service)]; member != nil {
			member.addService(service)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byProject)) {
		members = append(members, byProject[id])
	}
	return members, nil
}

func projectOf(o sdk.Object) string {
	return o.GetNamespace() + "/" + o.GetLabels()[translate.LabelProject]
}

// peersOn returns the peers of a policy that stand for a network's members.
func peersOn(policy *networkingv1.NetworkPolicy, network string) (peers []*networkingv1.NetworkPolicyPeer) {
	label := translate.NetworkLabel(network)
	add := func(list []networkingv1.NetworkPolicyPeer) {
		for i, peer := range list {
			if peer.PodSelector != nil && peer.PodSelector.MatchLabels[label] != "" {
				peers = append(peers, &list[i])
			}
		}
	}
	for _, rule := range policy.Spec.Ingress {
		add(rule.From)
	}
	for _, rule := range policy.Spec.Egress {
		add(rule.To)
	}
	return peers
}

func (m *Member) addPolicy(policy *networkingv1.NetworkPolicy, peers []*networkingv1.NetworkPolicyPeer) {
	if peers[0].NamespaceSelector != nil {
		return
	}
	for _, peer := range peers {
		peer.NamespaceSelector = &metav1.LabelSelector{}
	}
	m.planUpdate(policy)
}

func (m *Member) addService(service *corev1.Service) {
	networks, _ := dockercompat.NetworksOf(service) // An invalid annotation has no effect.
	i := slices.IndexFunc(networks, func(n dockercompat.Network) bool { return n.Name == m.network && !n.Shared })
	if i >= 0 {
		networks[i].Shared = true
		service.Annotations[dockercompat.Networks] = dockercompat.EncodeNetworks(networks)
		m.planUpdate(service)
	}
}

func (m *Member) planUpdate(o sdk.Object) {
	m.Private = true
	m.updates = append(m.updates, sdk.UpdateOp(o, sdk.FieldManager(translate.Manager)))
}

// Share opens the member's network to other namespaces, without restarting a pod. After an interruption, the member is
// still Private.
func (m *Member) Share(ctx context.Context, api *sdk.Client) error {
	marker := &corev1.ConfigMap{
		Namespace: m.Namespace, Name: Marker(m.network),
		Data: map[string]string{markerKey: m.network},
	}
	_, err := sdk.Create(ctx, api, marker)
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("share network %s: %w", m.network, err)
	}
	for ops := range slices.Chunk(m.updates, sdk.MaxOperations) {
		if _, err := api.Transact(ctx, ops...); err != nil {
			return fmt.Errorf("share network %s: %w", m.network, err)
		}
	}
	return nil
}
