// Command policies compares the rules that package policy computes for NetworkPolicies with the results
// that Cyclonus expects. `make cyclonus` runs it before testing a real cluster.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/networkpolicy"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: policies FILE (create FILE with cyclonus -write)")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "policies:", err)
		os.Exit(1)
	}
}

// step is one of integration/conformance/cyclonus.
type step struct {
	Case        string
	Policies    []*networkingv1.NetworkPolicy
	Namespaces  []*corev1.Namespace
	Pods        []*corev1.Pod
	Connections []connection
}

type connection struct {
	From, To netip.Addr
	Protocol corev1.Protocol
	Port     uint16
	Allowed  bool
}

func run(name string, out io.Writer) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	steps, connections, wrong := 0, 0, 0
	for in := json.NewDecoder(file); ; steps++ {
		var s step
		if err := in.Decode(&s); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("%s, step %d: %w", name, steps+1, err)
		}
		connections += len(s.Connections)
		for _, line := range s.judge() {
			fmt.Fprintf(out, "%s: %s\n", s.Case, line)
			wrong++
		}
	}
	fmt.Fprintf(out, "computed: %d changes of policies, %d connections, %d of them wrong\n", steps, connections, wrong)
	if wrong > 0 || connections == 0 {
		return fmt.Errorf("%d of %d connections are not as Cyclonus expects", wrong, connections)
	}
	return nil
}

// ranges of the nodes that pods are on.
var ranges = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/24"), netip.MustParsePrefix("10.244.1.0/24")}

// judge returns the connections that are wrong. As in a cluster, the client's node and the server's
// both have to let one through.
func (s *step) judge() []string {
	var nodes []networkpolicy.Rules
	for _, r := range ranges {
		nodes = append(nodes, networkpolicy.Compute(s.on(r)))
	}
	var out []string
	for _, c := range s.Connections {
		allowed := true
		for i := range nodes {
			by, _ := nodes[i].Refused(c.From, c.To, c.Protocol, c.Port)
			allowed = allowed && !by.IsValid()
		}
		if allowed != c.Allowed {
			out = append(out, fmt.Sprintf("%s to %s, %s/%d: allowed is %v, want %v", s.name(c.From), s.name(c.To), c.Protocol, c.Port, allowed, c.Allowed))
		}
	}
	return out
}

// on is what a node knows of the cluster: its own pods, and those that its policies speak of.
func (s *step) on(node netip.Prefix) networkpolicy.Cluster {
	c := networkpolicy.Cluster{Policies: s.Policies, Namespaces: s.Namespaces}
	for _, r := range ranges {
		c.Nodes = append(c.Nodes, networkpolicy.Node{Name: r.String(), PodRanges: []netip.Prefix{r}})
	}
	for _, pod := range s.Pods {
		if a := addressOf(pod); node.Contains(a) {
			c.Local = append(c.Local, networkpolicy.Local{Pod: pod, Addresses: []netip.Addr{a}})
		}
	}
	scopes := networkpolicy.Scopes(c)
	for _, pod := range s.Pods {
		for _, scope := range scopes {
			selector, err := labels.Parse(scope.Selector)
			if err == nil && (scope.Namespace == "" || scope.Namespace == pod.Namespace) && selector.Matches(labels.Set(pod.Labels)) {
				c.Peers = append(c.Peers, pod)
				break
			}
		}
	}
	return c
}

func (s *step) name(a netip.Addr) string {
	for _, pod := range s.Pods {
		if addressOf(pod) == a {
			return pod.Namespace + "/" + pod.Name
		}
	}
	return a.String()
}

func addressOf(pod *corev1.Pod) netip.Addr {
	a, _ := netip.ParseAddr(pod.Status.PodIP)
	return a
}
