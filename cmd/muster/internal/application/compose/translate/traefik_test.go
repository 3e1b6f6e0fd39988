package translate_test

import (
	"os"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

// traefikFiles are in the directory conf.
var traefikFiles = map[string]string{
	"traefik.yml": `
entryPoints:
  in: {address: ":80", http: {redirections: {entryPoint: {to: safe}}}}
  safe: {address: ":443", http: {tls: {certResolver: LE}, middlewares: [all@file]}}
certificatesResolvers: {LE: {acme: {caServer: "https://acme-staging-v02.api.letsencrypt.org/directory"}}}
providers: {file: {directory: /etc/traefik/dynamic}}`,
	"dynamic/a.yml": `
http:
  routers: {nas: {rule: x}}
  middlewares:
    all: {chain: {middlewares: [hsts]}}
    hsts: {headers: {stsSeconds: 31536000}}
tls: {options: {modern: {minVersion: VersionTLS13}, mutual: {clientAuth: {caFiles: [ca]}}}}`,
	"other.toml": "[entryPoints.safe]\r\naddress = ':443'\r\n[entryPoints.safe.http.tls]\r\n",
}

func TestTraefikEntryPoints(t *testing.T) {
	enterProject(t)
	if err := os.MkdirAll("conf/dynamic", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range traefikFiles {
		if err := os.WriteFile("conf/"+name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const (
		flags     = `command: "--entrypoints.in.address=:80 --entryPoints.safe.address :443 --entrypoints.safe.http.tls.certResolver=le `
		variables = `environment: [TRAEFIK_ENTRYPOINTS_SAFE_ADDRESS=:443, TRAEFIK_ENTRYPOINTS_SAFE_HTTP_TLS=true]`
		mounted   = `volumes: [./conf:/etc/traefik]`
		onlyHTTPS = "services https://a.example.com\nIngress !ssl-redirect\nwarnings !no HTTPS\n"
		told      = "services http://a.example.com\nwarnings router a has no HTTPS\n"
	)
	for _, c := range []struct{ proxy, option, want string }{
		{flags + `"`, "", "Ingress certificate:letsencrypt\nIngress ssl-redirect:false"},
		{flags + `--entrypoints.in.http.redirections.entrypoint.to=safe"`, "", onlyHTTPS},
		{flags + `--entrypoints.safe.asDefault"`, "", onlyHTTPS},
		{flags + `"`, "entrypoints=safe", onlyHTTPS + "Ingress certificate:letsencrypt"},
		{flags + `"`, "entrypoints=in", "services http://a.example.com\nwarnings !HTTPS"},
		{flags + `--certificatesresolvers.le.acme.dnschallenge.provider=x"`, "", "warnings DNS challenge"},
		{flags + `", ports: ["80:80", "10.0.0.1:443:443"]`, "entrypoints=safe", "error only on some addresses"},
		{flags + `", ports: ["80:80", "8443:443"]`, "entrypoints=safe", "error entry point safe"},
		{flags + `", ports: ["8080:80", "8443:443"]`, "", "services https://a.example.com"},
		{variables, "", onlyHTTPS + "warnings default certificate"},
		{variables + ", command: [--providers.docker]", "", told + "warnings reads only its flags"},
		{mounted, "", onlyHTTPS + "Ingress letsencrypt-staging\nIngress max-age=31536000\nwarnings router nas"},
		{mounted, "entrypoints=in", "Ingress !a.example.com\nwarnings router a is not served"},
		{mounted, "middlewares=hsts", "error write hsts@file"},
		{mounted, "tls.options=modern@file", "warnings TLS options modern"},
		{mounted, "tls.options=mutual@file", "error client certificates"},
		{`volumes: [./conf/other.toml:/traefik.toml]`, "", onlyHTTPS},
		{`volumes: [./conf:/c], command: [--configFile=/c/other.toml]`, "", onlyHTTPS},
		{`configs: [traefik.yaml]`, "", onlyHTTPS},
		{`volumes: [/absent/conf:/etc/traefik]`, "", "error cannot be read\nerror --skip entrypoints@traefik"},
		{`volumes: [./nginx.conf:/traefik.yml]`, "", "error cannot be read\nerror --skip entrypoints@traefik"},
		{`profiles: [elsewhere]`, "", told},
		{`profiles: [elsewhere]`, "tls.certresolver=letsencrypt", onlyHTTPS},
	} {
		labels := `'traefik.http.routers.a.rule=Host("a.example.com")'`
		if c.option != "" {
			labels += ", traefik.http.routers.a." + c.option
		}
		compose := `
configs: {traefik.yaml: {content: "entryPoints: {safe: {address: ':443', http: {tls: {}}}}"}}
services:
  web: {image: app, expose: [80], labels: [` + labels + `]}
  proxy: {image: "traefik:v3", ` + c.proxy + "}"
		run(t, compose, translate.Options{Skip: []string{"proxy"}}).expect(t, compose, c.want)
	}
}

func TestTraefikHeadersAndRedirects(t *testing.T) {
	cases := map[string]string{}
	for options, want := range map[string]string{
		"m.headers.frameDeny=true n.headers.customFrameOptionsValue=SAMEORIGIN":             "Ingress {X-Frame-Options:DENY}",
		"m.headers.stsSeconds=9 n.headers.customResponseHeaders.server=":                    "Ingress {Server:}",
		"m.headers.customRequestHeaders.a=one n.headers.customRequestHeaders.a=two":         "Secret A:dHdv\nIngress !:two",
		"m.headers.customRequestHeaders.Host=in n.headers.isDevelopment=false":              "Ingress upstream-vhost:in",
		"m.headers.accessControlAllowOriginList=https://b.example n.compress=true":          "Ingress cors-allow-credentials:false",
		"m.headers.accessControlAllowOriginList=https://*.example n.compress=true":          "error an origin must",
		"m.headers.allowedHosts=b.example n.headers.accessControlAllowOriginListRegex=.*":   "error allowedHosts\nerror listregex",
		"m.headers.customResponseHeaders.Content-Length=1 n.redirectRegex.regex=(":          "error cannot be set\nerror missing closing",
		"m.headers.customRequestHeaders.a= n.forwardAuth.address=http://auth":               "error after customRequestHeaders",
		"m.redirectRegex.regex=a m.redirectRegex.replacement=$${1} n.redirectRegex.regex=b": "Ingress [{regex:a,replacement:${1}},{regex:b,",
		"m.stripPrefix.prefixes=/a n.forwardAuth.address=https://id.example":                "warnings before stripPrefix has removed /a",
		"m.forwardAuth.address=https://id.example n.stripPrefix.prefixes=/a":                "warnings !stripPrefix",
		"m.stripPrefix.prefixes=/a n.redirectRegex.regex=a":                                 "error changes the URL",
		"m.basicAuth.users=a:b n.basicAuth.users=c:d":                                       "error one list",
	} {
		labels := `'traefik.http.routers.a.rule=Host("a.example")', 'traefik.http.routers.a.middlewares=m,n'`
		for option := range strings.FieldsSeq(options) {
			labels += ", 'traefik.http.middlewares." + option + "'"
		}
		cases["expose: [80], labels: ["+labels+"]"] = want
	}
	checkWeb(t, cases)
}

func TestTraefikTCPRouters(t *testing.T) {
	checkWeb(t, map[string]string{
		`labels: [traefik.tcp.routers.a.entrypoints=mqtt]`:    "warnings no effect without a rule",
		`labels: ['traefik.tcp.routers.a.rule=HostSNI("*")']`: "error use ports",
	})
}

func TestTraefikRateLimits(t *testing.T) {
	cases := map[string]string{}
	for options, want := range map[string]string{
		"average=5":                      "Ingress rate-limits:[{requests:5,period:1s,burst:1}]",
		"average=5 period=1m30s burst=9": "Ingress {requests:5,period:1m30s,burst:9}",
		"average=5 period=60":            "Ingress period:60s",
		"burst=9":                        "Ingress !rate-limits",
		"average=5 sourceCriterion.ipStrategy.ipv6Subnet=64": "Ingress ipv6Prefix:64",
		"average=5 sourceCriterion.ipStrategy.depth=1":       "warnings trusted proxies",
		"average=5 sourceCriterion.requestHost=true":         "error requesthost",
		"average=5 period=often":                             "error positive duration",
		"average=-1":                                         "error --skip m@docker",
	} {
		labels := `'traefik.http.routers.a.rule=Host("a.example")', 'traefik.http.routers.a.middlewares=m'`
		for option := range strings.FieldsSeq(options) {
			labels += ", 'traefik.http.middlewares.m.rateLimit." + option + "'"
		}
		cases["expose: [80], labels: ["+labels+"]"] = want
	}
	checkWeb(t, cases)
}

func TestTraefikForwardAuthAddresses(t *testing.T) {
	cases := map[string]string{}
	for address, want := range map[string]string{
		"https://id.example/a?rd=https://b.example/#/": "Ingress rd=https://b.example/\nIngress !#",
		"https://id.example/$$uri?key=$$host b":        "Ingress https://id.example/%24uri?key=%24host%20b",
		"https://ann:x@id.example":                     "error has a user name",
		"id.example:9091/a":                            "error not an HTTP or HTTPS URL",
		"http:///a":                                    "error not an HTTP or HTTPS URL",
	} {
		const labels = `'traefik.http.routers.a.rule=Host("a.example")', traefik.http.routers.a.middlewares=m`
		cases["expose: [80], labels: ["+labels+", 'traefik.http.middlewares.m.forwardAuth.address="+address+"']"] = want
	}
	checkWeb(t, cases)
}

func TestTraefikMiddlewaresThatDependOnOptions(t *testing.T) {
	enterProject(t)
	const umami = "github.com/astappiev/traefik-umami-feeder"
	for _, c := range []struct {
		middleware, module string
		options            translate.Options
		want               string
	}{
		{"plugin.p.a=b", "example.com/login", translate.Options{}, "error --skip m@docker"},
		{"plugin.p.a=b", "example.com/login", translate.Options{Skip: []string{"m@file"}}, "error --skip m@docker"},
		{"plugin.p.a=b", "example.com/login", translate.Options{Skip: []string{"m@docker"}}, "warnings without the middleware m"},
		{"plugin.p.a=b", umami, translate.Options{}, "warnings reports no visits"},
		{"plugin.p.a=b", "github.com/sablierapp/sablier", translate.Options{}, "warnings neither starts nor stops"},
		{"forwardAuth.address=https://id.example", "", translate.Options{}, "Ingress auth-redirects:true"},
	} {
		compose := `
services:
  proxy: {image: traefik, command: [--experimental.plugins.p.moduleName=` + c.module + `]}
  web:
    image: app
    expose: [80]
    labels: ['traefik.http.routers.a.rule=Host("a.example")', traefik.http.routers.a.middlewares=m, 'traefik.http.middlewares.m.` + c.middleware + "']"
		run(t, compose, c.options).expect(t, compose, c.want)
	}
}

func TestRouterOfAnUnknownTraefikIsNotServed(t *testing.T) {
	enterProject(t)
	const rule = `'traefik.http.routers.a.rule=Host("a.example")'`
	for _, rest := range []string{
		`labels: [` + rule + `, traefik.http.routers.a.entrypoints=websecure]}}`,
		`labels: [` + rule + `], networks: [proxy]}}, networks: {proxy: {external: true}}`,
		`labels: [` + rule + `]}, proxy: {image: traefik, volumes: ["./nginx.conf:/traefik.yml"]}}`,
	} {
		compose := `{services: {web: {image: app, expose: [80], ` + rest + `}`
		run(t, compose, translate.Options{}).expect(t, compose, "error could be served without its protection\nerror --skip entrypoints@traefik")
		skipped := run(t, compose, translate.Options{Skip: []string{"entrypoints@traefik"}})
		skipped.expect(t, compose, "Ingress a.example")
		deployed := translate.Names{Project: "shop", Own: map[translate.Ref]bool{}}
		for object := range skipped {
			kind, name, _ := strings.Cut(object, "/")
			deployed.Own[translate.Ref{Kind: kind, Name: name}] = true
		}
		run(t, compose, translate.Options{Names: deployed}).expect(t, compose, "Ingress a.example\nwarnings served as before")
	}
	checkWeb(t, map[string]string{`expose: [80], labels: [` + rule + `, treafik.http.routers.a.middlewares=m]`: "error does not begin with traefik"})
}

func TestPrivateNamesGetNoPublicIssuer(t *testing.T) {
	enterProject(t)
	for issuer, want := range map[string]string{
		"":                    "Ingress !muster.io/certificate\nwarnings shop.lan is a private name\nservices https://shop.lan",
		"letsencrypt-staging": "Ingress !muster.io/certificate\nwarnings default certificate",
		"step":                "Ingress muster.io/certificate:step\nwarnings !private",
	} {
		compose := `{x-muster: {issuer: "` + issuer + `"}, services: {web: {image: app, expose: [80]}}}`
		run(t, compose, translate.Options{Domains: []string{"web=shop.lan"}}).expect(t, compose, want)
	}
}
