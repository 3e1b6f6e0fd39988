package departure

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// addWarnings describes what stays behind with the machine.
func (c *Cluster) addWarnings(ctx context.Context, d *Departure) error {
	if d.Member != nil {
		status, err := backupclient.Call(ctx, "read the backup status", backupv1.NewBackupServiceClient(c.client.Conn()).GetStatus, &backupv1.GetStatusRequest{})
		if err != nil {
			return err
		}
		d.warnOfBackups(status.GetPlaces(), c.leaving)
	}
	if d.Node == nil {
		return nil
	}
	paths, err := backupclient.HostPaths(ctx, c.client, &backupv1.ListHostPathsRequest{Node: d.Name})
	if err != nil {
		return err
	}
	if loss := backupclient.DescribeLoss(paths); loss != "" {
		d.say("Warning: %s", loss)
	}
	if d.IsRunning() {
		trash, err := volumeclient.ListTrash(ctx, c.client, metav1.NamespaceAll)
		if err != nil {
			return err
		}
		d.warnOfTrash(trash.GetEntries())
	}
	published, err := publishers(ctx, c.client)
	for _, address := range d.Node.Status.Addresses {
		if names := published[address.Address]; len(names) > 0 {
			d.say("Warning: %s is an address of %s. Remove it from your DNS records and port forwards.", address.Address, strings.Join(names, ", "))
			delete(published, address.Address)
		}
	}
	return err
}

// warnOfBackups names the destinations that no remaining server writes to, unless a remaining server has backups.
func (d *Departure) warnOfBackups(places []*backupv1.Place, leaving []string) {
	remains := func(p *backupv1.Place) bool {
		return slices.ContainsFunc(p.GetServers(), func(server string) bool { return !slices.Contains(leaving, server) })
	}
	for _, p := range places {
		if remains(p) || len(p.GetFiles()) == 0 || !slices.Contains(p.GetServers(), d.Name) {
			continue
		}
		hasOtherCopy := func(other *backupv1.Place) bool {
			return remains(other) && len(other.GetFiles()) > 0 && other.GetLocation() == p.GetLocation()
		}
		if !slices.ContainsFunc(places, hasOtherCopy) {
			d.say("Warning: only this server uses the backup destination %s. Backups on the machine's disk leave with the machine. "+
				"To set a destination for all servers, run `muster backup setup`.", p.GetName())
		}
	}
}

// warnOfTrash names the PVCs whose earlier data is on the node. Only the current data of a volume moves.
func (d *Departure) warnOfTrash(entries []*trashv1.Entry) {
	var names []string
	for _, e := range entries {
		if e.GetNode() != d.Name || e.GetEvicted() || e.GetEmpty() {
			continue
		}
		name := e.GetId()
		if claim := e.GetClaim(); claim.GetName() != "" {
			name = claim.GetNamespace() + "/" + claim.GetName()
		}
		names = append(names, printable.Escape(name))
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	d.say("Warning: the node has deleted data or restore points of %s. They do not move, and you cannot restore them afterwards. "+
		"List them with `muster volume trash list`.", strings.Join(slices.Compact(names), ", "))
}

// publishers returns the Ingresses and Services by the addresses that they publish.
func publishers(ctx context.Context, client *sdk.Client) (map[string][]string, error) {
	published := map[string][]string{}
	for ingress, err := range sdk.All[*networkingv1.Ingress](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return nil, fmt.Errorf("list Ingresses: %w", err)
		}
		for _, address := range ingress.Status.LoadBalancer.Ingress {
			published[address.IP] = append(published[address.IP], "Ingress "+ingress.Namespace+"/"+ingress.Name)
		}
	}
	for service, err := range sdk.All[*corev1.Service](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return nil, fmt.Errorf("list Services: %w", err)
		}
		addresses := service.Spec.ExternalIPs
		for _, address := range service.Status.LoadBalancer.Ingress {
			addresses = append(addresses, address.IP)
		}
		for _, address := range addresses {
			published[address] = append(published[address], "Service "+service.Namespace+"/"+service.Name)
		}
	}
	return published, nil
}
