package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// errNoHost means that a name is shortened to the host of another node.
var errNoHost = errors.New("cannot have local volumes")

// hostOf returns the host of a node's volumes. It also accepts a host, as `muster volume list` prints it. If the caller
// may not list Nodes, the name is not checked.
func (o Operator) hostOf(ctx context.Context, node string) (string, error) {
	nodes, err := list[*corev1.Node](ctx, o.Client, sdk.ListOptions{})
	if err != nil && !apierrors.IsForbidden(err) {
		return "", fmt.Errorf("check node %s: %w", node, err)
	}
	host := access.HostLabel(node)
	owner := access.HostOwner(host, nodes)
	registered := slices.ContainsFunc(nodes, func(n *corev1.Node) bool { return n.Name == node })
	if owner == nil || owner.Name == node || (host == node && !registered) {
		return host, nil
	}
	return "", fmt.Errorf("node %s %w, because its name is shortened to the hostname label of node %s", node, errNoHost, owner.Name)
}
