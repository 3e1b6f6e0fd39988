package env

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// serviceEnv returns the Docker-link variables for the kubernetes Service and, if links is set, for the
// namespace's Services.
func serviceEnv(all []*corev1.Service, namespace string, links bool) []corev1.EnvVar {
	chosen := map[string]*corev1.Service{}
	for _, s := range all {
		if s.Spec.ClusterIP == "" || s.Spec.ClusterIP == corev1.ClusterIPNone || s.Spec.Type == corev1.ServiceTypeExternalName {
			continue
		}
		master := s.Namespace == "default" && s.Name == "kubernetes"
		if s.Namespace == namespace && (links || master) {
			chosen[s.Name] = s
		} else if _, taken := chosen[s.Name]; master && !taken {
			chosen[s.Name] = s
		}
	}
	var out []corev1.EnvVar
	for _, k := range slices.Sorted(maps.Keys(chosen)) {
		out = append(out, linkVars(chosen[k])...)
	}
	return out
}

func linkVars(s *corev1.Service) []corev1.EnvVar {
	if len(s.Spec.Ports) == 0 {
		return nil
	}
	word := func(t string) string { return strings.ToUpper(strings.ReplaceAll(t, "-", "_")) }
	prefix, ip := word(s.Name), s.Spec.ClusterIP
	port := func(p corev1.ServicePort) string { return strconv.Itoa(int(p.Port)) }
	first := s.Spec.Ports[0]
	out := []corev1.EnvVar{
		{Name: prefix + "_SERVICE_HOST", Value: ip},
		{Name: prefix + "_SERVICE_PORT", Value: port(first)},
	}
	for _, p := range s.Spec.Ports {
		if p.Name != "" {
			out = append(out, corev1.EnvVar{Name: prefix + "_SERVICE_PORT_" + word(p.Name), Value: port(p)})
		}
	}
	for i, p := range s.Spec.Ports {
		protocol := cmp.Or(string(p.Protocol), "TCP")
		url := strings.ToLower(protocol) + "://" + net.JoinHostPort(ip, port(p))
		if i == 0 {
			out = append(out, corev1.EnvVar{Name: prefix + "_PORT", Value: url})
		}
		base := fmt.Sprintf("%s_PORT_%d_%s", prefix, p.Port, strings.ToUpper(protocol))
		out = append(out, corev1.EnvVar{Name: base, Value: url},
			corev1.EnvVar{Name: base + "_PROTO", Value: strings.ToLower(protocol)},
			corev1.EnvVar{Name: base + "_PORT", Value: port(p)},
			corev1.EnvVar{Name: base + "_ADDR", Value: ip})
	}
	return out
}
