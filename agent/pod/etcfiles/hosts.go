// Package etcfiles writes a pod's /etc/hosts, /etc/resolv.conf and /etc/hostname.
package etcfiles

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// Node has the settings of the node that go into the files.
type Node struct {
	Name, ClusterDomain string
	ClusterDNS          []netip.Addr
}

const maxHostname = 63

// hostname returns the pod's hostname, and its domain if it has a subdomain.
func (n Node) hostname(pod *corev1.Pod) (host, domain string) {
	if pod.Spec.HostNetwork {
		return n.Name, ""
	}
	host = ptr.Deref(pod.Spec.HostnameOverride, cmp.Or(pod.Spec.Hostname, pod.Name))
	if len(host) > maxHostname {
		host = strings.TrimRight(host[:maxHostname], "-.")
	}
	if pod.Spec.Subdomain != "" && pod.Spec.HostnameOverride == nil {
		domain = pod.Spec.Subdomain + "." + pod.Namespace + ".svc." + n.ClusterDomain
	}
	return host, domain
}

// Hostname returns the hostname that the kernel reports in the pod.
func (n Node) Hostname(pod *corev1.Pod) string {
	host, domain := n.hostname(pod)
	if ptr.Deref(pod.Spec.SetHostnameAsFQDN, false) && domain != "" {
		return host + "." + domain
	}
	return host
}

// Write writes the files into dir. starting is true before a container starts. The files are written in
// place, because running containers have them mounted. Containers may change them, as VPN clients do. As in
// Kubernetes, changes to /etc/hosts last until a container of the pod starts, and changes to the other files
// last as long as the sandbox.
func (n Node) Write(dir string, pod *corev1.Pod, state *runstate.State, starting bool) error {
	host, domain := n.hostname(pod)
	hosts, err := hostsFile(pod, state.IPs(pod), host, domain)
	if err != nil {
		return err
	}
	resolv, err := n.resolvConf(pod)
	if err != nil {
		return err
	}
	for file, text := range map[string]string{"hosts": hosts, "resolv.conf": resolv, "hostname": n.Hostname(pod) + "\n"} {
		p := filepath.Join(dir, file)
		renew := starting && file == "hosts"
		if st, err := os.Stat(p); err == nil && !renew && !st.ModTime().Before(state.Sandbox.CreatedAt) {
			continue
		}
		if same, err := fileEquals(p, text); err == nil && same {
			continue
		}
		if err := os.WriteFile(p, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// fileEquals reports whether a file contains exactly text. The read is bounded, because containers can write
// to the file.
func fileEquals(name, text string) (bool, error) {
	f, err := os.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(len(text))+1))
	return string(b) == text, err
}

func hostsFile(pod *corev1.Pod, ips []netip.Addr, host, domain string) (string, error) {
	var b strings.Builder
	additional := ownNames(pod, host)
	if pod.Spec.HostNetwork {
		own, err := os.ReadFile("/etc/hosts")
		if err != nil {
			return "", err
		}
		b.WriteString("# Kubernetes-managed hosts file (host network).\n")
		b.Write(own)
	} else {
		b.WriteString("# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n" +
			"fe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\nfe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n")
		names := host
		if domain != "" {
			names = host + "." + domain + "\t" + host
		} else if first := strings.TrimSpace(pod.Annotations[dockercompat.HostNames]); len(additional) > 0 && strings.HasPrefix(first, host+".") {
			names, additional = additional[0]+"\t"+host, additional[1:]
		}
		for _, ip := range ips {
			fmt.Fprintf(&b, "%s\t%s\n", ip, names)
		}
	}
	if len(pod.Spec.HostAliases) > 0 {
		b.WriteString("\n# Entries added by HostAliases.\n")
		for _, a := range pod.Spec.HostAliases {
			fmt.Fprintf(&b, "%s\t%s\n", a.IP, strings.Join(a.Hostnames, "\t"))
		}
	}
	for _, name := range additional {
		for _, ip := range ips { // One name per line, because musl limits the length of a line.
			fmt.Fprintf(&b, "%s\t%s\n", ip, name)
		}
	}
	return b.String(), nil
}

// ownNames returns the pod's additional names, without those that the file already has: resolvers would return the
// addresses of both entries.
func ownNames(pod *corev1.Pod, host string) []string {
	taken := []string{"localhost", host}
	for _, a := range pod.Spec.HostAliases {
		taken = append(taken, a.Hostnames...)
	}
	return slices.DeleteFunc(dockercompat.Names(pod.Annotations, dockercompat.HostNames), func(name string) bool {
		return slices.Contains(taken, name)
	})
}
