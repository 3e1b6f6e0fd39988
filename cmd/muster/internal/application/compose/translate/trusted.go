package translate

import (
	"bytes"
	"fmt"
	"net/netip"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/trusted"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

var (
	// settingsFiles are searched in a directory that is too large to read: those of Home Assistant, Nextcloud and PostgreSQL.
	settingsFiles = []string{"configuration.yaml", "config.php", "config/config.php", "pg_hba.conf"}
	inactiveFile  = pattern(`\.(md|rst|txt|html?|log|example|sample|dist|bak|orig|disabled)$|(^|/)(\.git|node_modules|vendor)/`)
)

// trustCheck warns of one service's settings that recognize peers by addresses which they do not have.
type trustCheck struct {
	*translator
	service *service
	network trusted.Network
	// cidrs are the cluster's, and reasons has why each of network.Names does not match.
	cidrs   clusternetwork.Ranges
	reasons map[string]string
}

// warnOfTrustedAddresses checks the variables, commands and files of the active services. cidrs is zero if they are unknown.
func (t *translator) warnOfTrustedAddresses(cidrs clusternetwork.Ranges) {
	reasons := t.unmatchedNames()
	for _, s := range t.active {
		c := trustCheck{translator: t, service: s, cidrs: cidrs, reasons: reasons}
		c.network = trusted.Network{Peers: t.peerCIDRs(s, cidrs), Subnets: t.declaredSubnets()}
		c.network.Names = slices.DeleteFunc(sortedKeys(reasons), func(name string) bool { return name == s.Name })
		for _, name := range sortedKeys(s.Environment) {
			if value := s.Environment[name]; value != nil {
				c.check(s.at.At("environment", name), "the variable "+name, name+"="+*value)
			}
		}
		c.check(s.at.At("entrypoint"), "the entrypoint", strings.Join(s.Entrypoint, "\n"))
		c.check(s.at.At("command"), "the command", strings.Join(s.Command, "\n"))
		c.checkMounts()
	}
}

// peerCIDRs returns where a service's connections come from. The ingress has no cluster IP, and is the likely proxy of a
// routed service.
func (t *translator) peerCIDRs(s *service, cidrs clusternetwork.Ranges) []netip.Prefix {
	if !cidrs.PodCIDR.IsValid() {
		cidrs = clusternetwork.Default().Families()[0]
	}
	isShared := func(n types.NetworkConfig) bool { return bool(n.External) }
	hasPeers := len(t.active) > 1 || slices.ContainsFunc(t.networksOf(s.pod), isShared)
	seesPods := t.options.PodAddresses || s.pod.Spec.HostNetwork || deployOf(s).EndpointMode == "dnsrr"
	if seesPods || !hasPeers {
		return []netip.Prefix{cidrs.PodCIDR}
	}
	return []netip.Prefix{cidrs.PodCIDR, cidrs.ServiceCIDR}
}

// unmatchedNames returns the names whose services connect from other addresses, each with the reason.
func (t *translator) unmatchedNames() map[string]string {
	reasons := map[string]string{}
	for _, s := range t.all {
		var reason string
		switch {
		case slices.Contains(t.options.Skip, s.Name):
			reason = "that service is skipped"
		case s.pod == nil || deployOf(s).EndpointMode == "dnsrr":
			continue
		case t.options.PodAddresses:
			reason = "the services connect from their pods' addresses until you run `muster compose up --force-recreate`"
		case s.GetScale() > 1 || deployOf(s).Mode == "global":
			reason = "each replica of that service connects from another address"
		default:
			continue
		}
		names := []string{s.Name, s.ContainerName, s.Hostname}
		for _, network := range s.Networks {
			if network != nil {
				names = append(names, network.Aliases...)
			}
		}
		for _, name := range names {
			reasons[name] = reason
		}
	}
	return reasons
}

func (t *translator) declaredSubnets() (subnets []netip.Prefix) {
	for _, network := range t.project.Networks {
		for _, pool := range network.Ipam.Config {
			if subnet, err := netip.ParsePrefix(pool.Subnet); err == nil {
				subnets = append(subnets, subnet)
			}
		}
	}
	return subnets
}

func (c trustCheck) checkMounts() {
	s := c.service
	for _, volume := range s.Volumes {
		if short, isLocal := c.project.Local[volume.Source]; isLocal && volume.Type == types.VolumeTypeBind {
			c.checkFiles(s.at.At("volumes", volume.Target), short, volume.Source)
		}
	}
	for _, ref := range s.Configs {
		at, config := s.at.At("configs", ref.Source), c.project.Configs[ref.Source]
		c.check(at, "the config "+ref.Source, config.Content)
		if config.File != "" {
			c.checkFiles(at, "the config "+ref.Source, config.File)
		}
	}
}

// checkFiles checks a file, or the text files of a directory. Errors are left to the translation of the mount.
func (c trustCheck) checkFiles(at project.Path, short, root string) {
	files, err := c.project.ReadTree(root)
	if err != nil {
		files = nil
		for _, name := range settingsFiles {
			if found, _ := c.project.ReadTree(filepath.Join(root, name)); len(found) == 1 {
				files = append(files, project.File{Path: name, Content: found[0].Content})
			}
		}
	}
	for _, file := range files {
		if !inactiveFile().MatchString(file.Path) && bytes.IndexByte(file.Content, 0) < 0 {
			c.check(at, short+strings.TrimSuffix(path.Join("/", file.Path), "/"), string(file.Content))
		}
	}
}

func (c trustCheck) check(at project.Path, subject, text string) {
	for _, m := range c.network.Find(text) {
		var cause string
		switch {
		case m.Name != "":
			cause = fmt.Sprintf("trusts the name %s, which does not match, because %s", m.Name, c.reasons[m.Name])
		case m.Range != c.network.Peers[0]:
			cause = fmt.Sprintf("trusts %s, but services do not have Docker's addresses", strings.TrimSuffix(m.Range.String(), "/32"))
		case len(c.service.routed) > 0: // The pod CIDR is right for the ingress.
			continue
		default:
			cause = fmt.Sprintf("trusts the pod CIDR %s, but services connect from their cluster IPs", m.Range)
		}
		c.warn(at, "%s %s; %s", subject, cause, c.remedy(m))
	}
}

func (c trustCheck) remedy(m trusted.Mismatch) string {
	var missing []string
	for _, cidr := range m.Missing {
		missing = append(missing, cidr.String())
	}
	remedy := "add " + strings.Join(missing, " and ") + " to that setting"
	if slices.Contains(c.options.Skip, m.Name) {
		remedy = "replace the name with " + strings.Join(missing, " and ")
	}
	if !c.cidrs.PodCIDR.IsValid() {
		remedy += " (if the cluster has the default CIDRs)"
	}
	if pods := c.network.Peers[0]; len(c.service.pod.exposed) > 0 && slices.Contains(m.Missing, pods) {
		remedy += fmt.Sprintf("; note that %s includes clients that reach a published port through another node", pods)
	}
	return remedy
}
