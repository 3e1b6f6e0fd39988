package pod

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

const maxHostname = 63

// hostname returns the pod's hostname, and its domain if it has a subdomain.
func (w *worker) hostname(pod *corev1.Pod) (host, domain string) {
	if pod.Spec.HostNetwork {
		return w.cfg.NodeName, ""
	}
	host = pod.Name
	if pod.Spec.Hostname != "" {
		host = pod.Spec.Hostname
	}
	if pod.Spec.HostnameOverride != nil {
		host = *pod.Spec.HostnameOverride
	}
	if len(host) > maxHostname {
		host = strings.TrimRight(host[:maxHostname], "-.")
	}
	if pod.Spec.Subdomain != "" && pod.Spec.HostnameOverride == nil {
		domain = pod.Spec.Subdomain + "." + pod.Namespace + ".svc." + w.cfg.ClusterDomain
	}
	return host, domain
}

// nodename returns the hostname that the kernel reports in the pod.
func (w *worker) nodename(pod *corev1.Pod) string {
	host, domain := w.hostname(pod)
	if isTrue(pod.Spec.SetHostnameAsFQDN) && domain != "" {
		return host + "." + domain
	}
	return host
}

// writeNetworkFiles writes the pod's /etc/hosts, /etc/resolv.conf and /etc/hostname. They are written in
// place, because running containers have them mounted. Containers may change them, as VPN clients do. As in
// Kubernetes, changes to /etc/hosts last until a container of the pod starts, and changes to the other files
// last as long as the sandbox.
func (w *worker) writeNetworkFiles(pod *corev1.Pod, starting bool) error {
	host, domain := w.hostname(pod)
	hosts, err := w.hosts(pod, host, domain)
	if err != nil {
		return err
	}
	resolv, err := w.resolvConf(pod)
	if err != nil {
		return err
	}
	for file, text := range map[string]string{"hosts": hosts, "resolv.conf": resolv, "hostname": w.nodename(pod) + "\n"} {
		p := filepath.Join(w.Dir, file)
		renew := starting && file == "hosts"
		if st, err := os.Stat(p); err == nil && !renew && !st.ModTime().Before(w.state.Sandbox.CreatedAt) {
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

func (w *worker) hosts(pod *corev1.Pod, host, domain string) (string, error) {
	var b strings.Builder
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
		}
		for _, ip := range w.state.PodIPs {
			fmt.Fprintf(&b, "%s\t%s\n", ip, names)
		}
	}
	if len(pod.Spec.HostAliases) > 0 {
		b.WriteString("\n# Entries added by HostAliases.\n")
		for _, a := range pod.Spec.HostAliases {
			fmt.Fprintf(&b, "%s\t%s\n", a.IP, strings.Join(a.Hostnames, "\t"))
		}
	}
	return b.String(), nil
}
