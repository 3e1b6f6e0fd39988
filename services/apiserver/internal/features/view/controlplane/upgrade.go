package controlplane

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/membership/upgrading"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxMachines limits the machines in a response.
const maxMachines = 50

// signedOrder and progress are parts of the upgraders' ConfigMap, whose format all versions share. The order is
// only displayed, so its signature is not checked.
type (
	signedOrder struct {
		Order struct {
			Version string   `json:"version"`
			Back    bool     `json:"back"`
			Servers []string `json:"servers"`
			Nodes   []string `json:"nodes"`
		} `json:"order"`
	}
	progress struct {
		Phase  string    `json:"phase"`
		Next   int       `json:"next"`
		Since  time.Time `json:"since"`
		Reason string    `json:"reason"`
	}
)

// upgrade returns the progress of the latest `muster upgrade`, or nil if there is none.
func upgrade(view state.View, members []*clusterv1.Member) *viewv1.Upgrade {
	var (
		board  corev1.ConfigMap
		signed signedOrder
		p      progress
	)
	if !read(view, state.Key{Resource: "configmaps", Namespace: upgrading.Namespace, Name: upgrading.Name}, &board) ||
		bounded.UnmarshalJSON([]byte(board.Data["order"]), &signed) != nil || bounded.UnmarshalJSON([]byte(board.Data["progress"]), &p) != nil {
		return nil
	}
	order := signed.Order
	names, finished := slices.Concat(order.Servers, order.Nodes), "Complete"
	if order.Back {
		names, finished = slices.Concat(order.Nodes, order.Servers), "RolledBack"
	}
	done := min(max(p.Next, 0), len(names))
	out := &viewv1.Upgrade{
		Version: order.Version, Rollback: order.Back, Message: p.Reason, Done: uint32(done), Total: uint32(len(names)), Since: timestamppb.New(p.Since),
	}
	var current string
	switch p.Phase {
	case "running":
		out.Phase, current = "Running", "Upgrading"
	case "stopped":
		out.Phase, current = "Stopped", "Stopped"
	case "done":
		out.Phase = finished
		return out
	default:
		return nil
	}
	first := max(0, min(done-maxMachines/2, len(names)-maxMachines))
	for i := first; i < min(first+maxMachines, len(names)); i++ {
		machine := &viewv1.UpgradeMachine{Name: names[i], Version: versionOf(view, members, names[i]), State: current}
		if i < done {
			machine.State = "Done"
		} else if i > done {
			machine.State = "Waiting"
		}
		out.Machines = append(out.Machines, machine)
	}
	return out
}

// versionOf returns the version that a server or a node has announced.
func versionOf(view state.View, members []*clusterv1.Member, name string) string {
	for _, m := range members {
		if m.GetId() == name {
			return m.GetVersion()
		}
	}
	var node corev1.Node
	read(view, state.Key{Resource: "nodes", Name: name}, &node) // A deleted node has no version.
	_, version, _ := strings.Cut(node.Status.NodeInfo.KubeletVersion, "+muster.")
	return version
}
