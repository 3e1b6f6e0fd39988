package translate

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// authURL makes the address of a service resolvable and reachable for the ingress.
func (t *translator) authURL(r *route, address string) string {
	parsed, err := url.Parse(address)
	switch {
	case err != nil || !isHTTP(parsed):
		t.reject(r.At, "the address of forwardAuth is not an HTTP or HTTPS URL; correct it")
		return ""
	case parsed.User != nil:
		t.reject(r.At, "the address of forwardAuth has a user name, which the ingress cannot send; remove it")
		return ""
	}
	parsed.Fragment = "" // Traefik does not send it either.
	number := traefik.PortOf(parsed)
	if host := t.authHost(r, parsed.Hostname(), number); host != "" {
		parsed.Host = net.JoinHostPort(host+".svc", fmt.Sprint(number))
	}
	// In the annotation, $ begins a variable.
	return strings.NewReplacer("$", "%24", " ", "%20").Replace(parsed.String())
}

func isHTTP(address *url.URL) bool {
	hasScheme := address.Scheme == "http" || address.Scheme == "https"
	return hasScheme && address.Hostname() != "" && traefik.PortOf(address) != 0
}

// authHost returns SERVICE.NAMESPACE, or "" if the host is not a service. A middleware of another stack never means a
// private service of this project, whose responses would otherwise decide on the login.
func (t *translator) authHost(r *route, host string, number int32) string {
	stack := t.options.Stack
	for _, s := range t.active {
		if r.AuthStack == "" && slices.Contains(t.ownNames(s), host) {
			s.routed = appendNew(s.routed, number)
			return t.objectName("Service", s.object, s) + "." + t.options.Namespace
		}
	}
	server, err := stack.Commit.Server(cmp.Or(r.AuthStack, stack.Target), host)
	isPublic := errors.Is(err, traefik.ErrNoServer) && strings.ContainsAny(host, ".:")
	switch {
	case stack.Root == "" || isPublic:
		return ""
	case err != nil:
		t.reject(r.At, "the ingress cannot reach the host in the address of forwardAuth%s, because %v; %s",
			prefixIfSet(" in ", r.AuthStack), err, authAdvice(stack.Commit, err))
		return ""
	}
	return server.Object + "." + server.Namespace
}

func prefixIfSet(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

func authAdvice(commit traefik.Commit, err error) string {
	switch {
	case !errors.Is(err, traefik.ErrNoServer):
		return "use a container name that only one service has"
	case commit.Unread != "":
		return "fix " + commit.Unread + " if it has the service, or use a full hostname"
	}
	return "add the service's stack to the source's paths, or use a full hostname"
}

// authServiceName does not depend on the cluster, unlike the name of a service's own Service, so other stacks can know it.
func (t *translator) authServiceName(s *service) string {
	return hashedName(s.object+"-auth", t.project.Name, s.Name)
}

// addAuthServices lets the ingress reach the services that the commit's forwardAuth middlewares name, for the routes of
// the commit's namespaces. A deployed port or grant stays, because the routes of a failed target still use it.
func (t *translator) addAuthServices() {
	stack := t.options.Stack
	for _, s := range t.active {
		name := t.authServiceName(s)
		numbers := slices.Concat(stack.Commit.AuthPorts[stack.Target][s.Name], t.options.ServicePorts[name])
		slices.Sort(numbers)
		numbers = slices.Compact(numbers)
		if len(numbers) == 0 || s.pod == nil {
			continue
		}
		s.routed = appendNew(s.routed, numbers...)
		object := &corev1.Service{ObjectMeta: t.meta(name, s.pod)}
		if grantees := backendgrant.Join(slices.Concat(stack.Commit.Routed, t.options.ServiceGrants[name])...); grantees != "" {
			object.Annotations[ingressconfig.ShareBackendsKey] = grantees
		}
		object.Spec.Selector = t.selector(s.pod).MatchLabels
		for _, number := range numbers {
			object.Spec.Ports = append(object.Spec.Ports, servicePort(corev1.ProtocolTCP, number, number))
		}
		t.add(corev1.SchemeGroupVersion.WithKind("Service"), object)
	}
}
