package compose_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
)

// addressIngresses plays the ingress controller.
func (c *cluster) addressIngresses(ctx context.Context) {
	for _, ingress := range list[*networkingv1.Ingress](ctx, c) {
		if len(ingress.Status.LoadBalancer.Ingress) == 0 {
			ingress.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{IP: "192.0.2.1"}}
			_, _ = sdk.UpdateStatus(ctx, c.api, ingress)
		}
	}
}

// withRouter returns a project with a router. Its other arguments are further labels and services.
func withRouter(image, labels, services string) string {
	const file = `services: {web: {image: %s, labels: ['traefik.http.routers.a.rule=Host("a.test")', %s]}, %s}`
	return fmt.Sprintf(file, image, labels, services)
}

func traefikWith(flags string) string {
	return "proxy: {image: traefik, volumes: [/var/run/docker.sock:/s], command: '--entrypoints.web.address=:80 " + flags + "'}"
}

func TestRouteKeepsItsProtectionWithoutTraefik(t *testing.T) {
	const login = "'traefik.http.middlewares.login.basicauth.users=ann:{PLAIN}x'"
	for name, tc := range map[string]struct{ flags, want, remedy string }{
		"login":  {"--entrypoints.web.http.middlewares=login@docker", "would lose the login", "traefik.http.routers.a.middlewares=login"},
		"HTTPS":  {"--entrypoints.web.http.tls", "would lose the HTTPS", "traefik.http.routers.a.tls=true"},
		"hidden": {"--providers.docker.exposedByDefault=false", "would be served", "traefik.enable=false"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.push(withRouter("exposes", login, traefikWith(tc.flags)))
				for range 2 {
					_, err := c.commit(withRouter("exposes", login, "")).Deploy(c.Context(), c.source())
					c.fails(err, tc.want)
				}
				c.push(withRouter("exposes", login+", "+tc.remedy, ""))

				c.push(withRouter("exposes", login, traefikWith(tc.flags)))
				c.push(withRouter("exposes", login, traefikWith("")))
				c.push(withRouter("exposes", login, ""))
			})
		})
	}
}

func TestUpRemembersTheLoginOfAnEntryPoint(t *testing.T) {
	simulate(t, func(c *cluster) {
		const login = "'traefik.http.middlewares.login.basicauth.users=ann:{PLAIN}x'"
		c.must(c.up(withRouter("exposes", login, traefikWith("--entrypoints.web.http.middlewares=login@docker")), options{Skip: []string{"proxy"}}))
		c.fails(c.up(withRouter("exposes", login, ""), options{}), "would lose the login")
	})
}

func TestRedirectedRouteStaysClosedWithoutTraefik(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.push(withRouter("exposes", "", traefikWith("--entrypoints.web.http.redirections.entrypoint.to=:443")))
		_, err := c.commit(withRouter("exposes", "", "")).Deploy(c.Context(), c.source())
		c.fails(err, "would lose the HTTPS")
	})
}

// deployStack deploys the project as a target of a commit, to which another target contributes a Traefik.
func (c *cluster) deployStack(file string, edge traefik.Stack, skip ...string) error {
	c.write("compose.yaml", file)
	edge.Target = "edge"
	source := unattended.Source{Root: c.dir, Dir: c.dir, Name: namespace, Target: "app", Skip: skip, Check: func(string) error { return nil }}
	source.Traefik = traefik.Combine([]traefik.Stack{edge})
	p, err := unattended.Load(c.Context(), source)
	if err != nil {
		return err
	}
	_, err = p.Deploy(c.Context(), c.source())
	return err
}

func TestOnlyRoutesThatLoseNothingIgnoreAnUnreadableTraefik(t *testing.T) {
	const problem = "in edge cannot be read"
	one := withRouter("exposes", "", "")
	two := withRouter("exposes", `'traefik.http.routers.b.rule=Host("b.test")'`, "")
	edge := func(isUnknown bool, middlewares string) traefik.Stack {
		return traefik.Stack{Proxies: []traefik.Proxy{{IsUnknown: isUnknown}}, Definitions: map[string]traefik.Options{
			"entrypoints.web":        {"port": "80", "http.middlewares": middlewares},
			"http.middlewares.login": {"basicauth.users": "ann:{PLAIN}x"},
		}}
	}
	unknown := edge(true, "login")
	simulate(t, func(c *cluster) {
		c.fails(c.deployStack(one, unknown), problem, traefik.SkipEntryPoints)
		c.push(one)
		for range 2 {
			c.must(c.deployStack(one, unknown))
		}
		c.fails(c.deployStack(two, unknown), problem, traefik.SkipEntryPoints)
		c.must(c.deployStack(two, unknown, traefik.SkipEntryPoints))

		c.must(c.deployStack(two, edge(false, "")))
		c.fails(c.deployStack(two, unknown), problem)
		c.must(c.deployStack(two, edge(false, "login")))
		err := c.deployStack(two, unknown)
		c.fails(err, problem)
		if strings.Contains(err.Error(), traefik.SkipEntryPoints) {
			c.Errorf("the advice does not work: %v", err)
		}
		c.fails(c.deployStack(two, unknown, traefik.SkipEntryPoints), "would lose the login")
	})
}

func TestRouterGetsThePortOfItsImage(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.fails(c.up(withRouter("runs", "", ""), options{}), "nothing was changed", "the router a has no port")
		for range 2 {
			c.must(c.up(withRouter("exposes", "", ""), options{}))
			backend := list[*networkingv1.Ingress](c.Context(), c)[0].Spec.Rules[0].HTTP.Paths[0].Backend
			if backend.Service.Port.Number != 3000 {
				c.Errorf("the backend is %v", backend)
			}
		}
	})
}

func TestTraefikAloneDeploysNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		const socketProxy = "docker: {image: socket-proxy, volumes: [/var/run/docker.sock:/s]}"
		const proxy = "proxy: {image: traefik, depends_on: [docker], command: [--providers.docker.endpoint=tcp://docker:2375]}"
		result := c.push("services: {" + proxy + ", " + socketProxy + "}")
		if len(names[*appsv1.Deployment](c)) > 0 || !strings.Contains(fmt.Sprint(result.Warnings), "skipped proxy and docker") {
			c.Errorf("got %+v", result)
		}
		c.push("services: {" + proxy + ", docker: {image: runs}}") // A Traefik that deploys without --skip stays.
		c.equal(names[*appsv1.Deployment](c), "docker proxy")
	})
}

func TestAuthServiceOutlivesItsMiddleware(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {sso: {image: runs}}"
		c.write("compose.yaml", file)
		source := unattended.Source{Root: c.dir, Dir: c.dir, Name: namespace, Target: "auth", Check: func(string) error { return nil }}
		source.Traefik = traefik.Commit{AuthPorts: map[string]map[string][]int32{"auth": {"sso": {9000}}}, Routed: []string{"shop", "blog"}}
		p, err := unattended.Load(c.Context(), source)
		c.must(err)
		_, err = p.Deploy(c.Context(), c.source())
		c.must(err)
		c.expect("+sso")

		c.push(file)
		c.expect("")
		services := names[*corev1.Service](c)
		rules := list[*networkingv1.NetworkPolicy](c.Context(), c)[0].Spec.Ingress
		if len(services) != 2 || !strings.Contains(fmt.Sprint(rules), "9000") {
			c.Errorf("Services: %v; rules: %v", services, rules)
		}
		for _, s := range list[*corev1.Service](c.Context(), c) {
			if got := s.Annotations[ingressconfig.ShareBackendsKey]; (got == "blog,shop") != (s.Name != "sso") {
				c.Errorf("Service %s is shared with %q", s.Name, got)
			}
		}
	})
}
