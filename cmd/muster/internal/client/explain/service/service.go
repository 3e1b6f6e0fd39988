// Package service implements `muster explain service`: where a node forwards a Service's traffic, and why
// pods are excluded. Explain is pure; Find and Gather collect its input.
package service

import (
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/causes"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// Facts is the input of Explain.
type Facts struct {
	Service *corev1.Service
	Slices  []*discoveryv1.EndpointSlice // of the Service
	Pods    []*corev1.Pod                // that its selector matches
	Nodes   []*corev1.Node
	// Empty is read only if the selector matches no pod.
	Empty EmptySelector
	// Policies are those of the Service's namespace. Events are read only for a Service with a pool address.
	Policies []*networkingv1.NetworkPolicy
	Events   []*corev1.Event
	// Node is the node from which the Service is examined.
	Node string
	// Seen is that node's report. If the node could not be queried, Seen is nil and Unseen says why.
	Seen   *agentv1.InspectServiceResponse
	Unseen string
	// Backend is the node of an endpoint that Node could not connect to, if any, and BackendSeen is its report.
	Backend     string
	BackendSeen *agentv1.InspectServiceResponse
}

// Explanation describes where a Service's traffic goes.
type Explanation struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Type      string `json:"type"`
	// Node is the node from which the Service was examined, and Proxy its proxy mode.
	Node  string `json:"node"`
	Proxy string `json:"proxy,omitempty"`
	// Affinity describes the session affinity, if any.
	Affinity string `json:"affinity,omitempty"`
	// LoadBalancer describes the state of the load balancer, if any.
	LoadBalancer string `json:"loadBalancer,omitempty"`
	// SourceRanges, if set, are the only clients that the load balancer allows.
	SourceRanges []string `json:"sourceRanges,omitempty"`
	// Policies are the NetworkPolicies that restrict ingress to the Service's pods.
	Policies  []string   `json:"policies,omitempty"`
	Ports     []Port     `json:"ports"`
	Endpoints []Endpoint `json:"endpoints"`
	DNS       DNS        `json:"dns"`
	// Untested lists what may fail although no fault was found.
	Untested []string `json:"untested,omitempty"`
	// Works is false if a fault was found, and Verdict then says what to do.
	Works   bool   `json:"works"`
	Verdict string `json:"verdict"`
	causes.List
}

// Port is a Service port.
type Port struct {
	Name     string `json:"name,omitempty"`
	Protocol string `json:"protocol"`
	Target   string `json:"target"`
	// Addresses are the addresses that clients connect to.
	Addresses []Address `json:"addresses"`
}

// Address is an address that clients connect to, and where the node forwards it.
type Address struct {
	Address  string `json:"address"`
	NodePort bool   `json:"nodePort,omitempty"`
	// Leads are the endpoints that the node's kernel currently forwards to. It is nil if the node could not be
	// queried.
	Leads []string `json:"leads"`
}

// Endpoint is a pod, or another address, behind a port.
type Endpoint struct {
	Address string `json:"address,omitempty"`
	Port    string `json:"port,omitempty"` // name of the Service's port
	Pod     string `json:"pod,omitempty"`
	Node    string `json:"node,omitempty"`
	// Used reports whether new connections from the node reach it.
	Used bool `json:"used"`
	// Why says why the endpoint is not used, or only used in part.
	Why string `json:"why,omitempty"`

	// notReady says why the endpoint is not ready, if it is used only because no pod is ready.
	notReady string
}

// DNS is the response of the node's DNS server for the Service's name.
type DNS struct {
	Name    string   `json:"name,omitempty"`
	Answers []string `json:"answers,omitempty"`
	Error   string   `json:"error,omitempty"`
}
