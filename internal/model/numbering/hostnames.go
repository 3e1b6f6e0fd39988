package numbering

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// maxNodeName is how many characters of a hostname a node's name may take.
const maxNodeName = 30

// GetsHostname reports whether the pods of a template get their hostnames from a Scheme.
func GetsHostname(template *corev1.PodSpec) bool {
	return !template.HostNetwork && template.Hostname == "" && template.HostnameOverride == nil
}

// HostnameOf returns the hostname of a pod whose template GetsHostname.
func HostnameOf(pod *corev1.Pod) string { return cmp.Or(pod.Spec.Hostname, pod.Name) }

// KeptOn returns the entry of Scheme.Kept for a DaemonSet's pod.
func KeptOn(node, hostname string) string { return node + "=" + hostname }

// Hostname returns the hostname of a replica, which is a DNS label.
func (s *Scheme) Hostname(number int) string {
	if number <= len(s.Kept) && isLabel(s.Kept[number-1]) {
		return s.Kept[number-1]
	}
	return s.withSuffix(strconv.Itoa(number))
}

func (s *Scheme) hostnameOn(node string) string {
	for _, entry := range s.Kept {
		if hostname, found := strings.CutPrefix(entry, KeptOn(node, "")); found && isLabel(hostname) {
			return hostname
		}
	}
	return s.withSuffix(label(node, maxNodeName))
}

func (s *Scheme) withSuffix(suffix string) string {
	return label(s.Prefix, validation.DNS1123LabelMaxLength-len(suffix)-1) + "-" + suffix
}

func isLabel(name string) bool { return len(validation.IsDNS1123Label(name)) == 0 }

// label returns a DNS label of at most limit characters. A shortened label ends with a hash of the text.
func label(text string, limit int) string {
	name := strings.Trim(strings.Map(replaceInvalid, strings.ToLower(text)), "-")
	if name != "" && len(name) <= limit {
		return name
	}
	hash := fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(text)))
	name = name[:min(len(name), limit-len(hash))]
	return strings.TrimPrefix(strings.TrimRight(name, "-")+hash, "-")
}

func replaceInvalid(r rune) rune {
	if ('a' <= r && r <= 'z') || ('0' <= r && r <= '9') {
		return r
	}
	return '-'
}
