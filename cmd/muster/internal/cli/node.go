package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
)

func newNode() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "List and revoke nodes"}
	c.AddCommand(newNodeList(), newNodeRevoke())
	return c
}

// listedNode is a row of `muster node list`.
type listedNode struct {
	Name          string    `json:"name"`
	Ready         bool      `json:"ready"`
	Unschedulable bool      `json:"unschedulable"`
	Address       string    `json:"address"`
	Version       string    `json:"version"`
	Created       time.Time `json:"created"`
}

func newNodeList() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the nodes with their status, address and version"}
	return showCommand(c, listNodes, printNodes)
}

func listNodes(ctx context.Context, _ kubeconfig.Access, client *sdk.Client) ([]listedNode, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	page, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, grpccall.Wrap("list nodes", err)
	}
	nodes := []listedNode{}
	for _, node := range page.Items {
		nodes = append(nodes, summarizeNode(node))
	}
	return nodes, nil
}

func summarizeNode(node *corev1.Node) listedNode {
	listed := listedNode{
		Name: node.Name, Ready: nodestate.Ready(node), Unschedulable: node.Spec.Unschedulable,
		Version: node.Status.NodeInfo.KubeletVersion, Created: node.CreationTimestamp.Time,
	}
	for _, a := range node.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && listed.Address == "" {
			listed.Address = a.Address
		}
	}
	return listed
}

func printNodes(out io.Writer, nodes []listedNode) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "NAME\tSTATUS\tADDRESS\tVERSION\tAGE")
	for _, n := range nodes {
		status := "NotReady"
		if n.Ready {
			status = "Ready"
		}
		if n.Unschedulable {
			status += ",SchedulingDisabled"
		}
		address, version := printable.Escape(n.Address), printable.Escape(n.Version)
		age := duration.HumanDuration(max(time.Since(n.Created), 0))
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", n.Name, status, orDash(address), orDash(version), age)
	}
	return w.Flush()
}
