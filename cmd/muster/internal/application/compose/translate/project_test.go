package translate_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

const shop = `
services:
  web:
    build: .
    volumes: ["uploads:/uploads"]
    networks: [default, back]
    links: ["my_db:database"]
    depends_on: {migrate: {condition: service_completed_successfully}}
    secrets: [{source: password, uid: "70", mode: 0400}]
    scale: 1
  proxy: {image: nginx, volumes_from: ["web:ro"], ports: ["80:80"], depends_on: [web]}
  migrate: {image: app, command: v1, networks: [back], depends_on: {my_db: {condition: service_healthy}}}
  my_db: {image: postgres, volumes: ["db:/data"], networks: [back], ports: ["5432:5432"]}
  my-db: {image: app, network_mode: "service:my_db"}
  backup: {image: app, volumes: ["db:/db"], profiles: [backup]}
networks: {back: {internal: true}}
volumes: {uploads: {x-muster: {size: 5Gi}}, db: {name: old_db, external: true}}
secrets: {password: {environment: DB_PASSWORD}}`

func TestProject(t *testing.T) {
	enterProject(t)
	options := translate.Options{Domains: []string{"proxy=shop.example.com"}, Images: map[string]string{"shop-web": "web@sha256:1"}}
	run(t, shop, options).expect(t, shop, `
		services my_db[][] my-db[][] migrate[{my_db service_healthy true false}][] web[
		services [https://shop.example.com]
		Deployment/web image:web@sha256:1
		Deployment/web maxSurge:1
		Deployment/web fileOwners:{/run/secrets/password:70:0}
		Deployment/proxy mountPath:/uploads,name:uploads,readOnly:true
		Deployment/my-db- type:Recreate
		Deployment/my-db- name:my-db,
		Service/my-db- dns-aliases:my_db,shop-my_db-1,database
		Service !LoadBalancer
		NetworkPolicy/my-db- k8s-app:kube-dns
		NetworkPolicy/web !egress
		NetworkPolicy/proxy muster-ingress
		Ingress muster.io/certificate:letsencrypt
		PersistentVolumeClaim/uploads storage:5Gi
		PersistentVolumeClaim !old-db
		volumes Claim:old-db DockerName:old_db`)
}

func TestChangesStayLocal(t *testing.T) {
	enterProject(t)
	before := run(t, shop, translate.Options{})
	if again := run(t, shop, translate.Options{}); !maps.Equal(before, again) {
		t.Error("an unchanged project has other objects")
	}
	template := func(object string) string {
		_, text, _ := strings.Cut(object, "template:")
		return text
	}
	for _, edit := range [][3]string{{"scale: 1", "scale: 3"}, {", profiles: [backup]", ""}, {"v1", "v2", "Job/migrate"},
		{"my_db:database", "my_db:pg"}} {
		after := run(t, strings.Replace(shop, edit[0], edit[1], 1), translate.Options{})
		for name, object := range before {
			if changed := template(object) != template(after[name]); changed != (name == edit[2]) {
				t.Errorf("%q: %s changed: %t", edit, name, changed)
			}
		}
		hash := func(r result) string { return strings.SplitAfter(r["Job/migrate"], translate.AnnotationHash)[1][:11] }
		if changed := hash(before) != hash(after); changed != (edit[2] != "") {
			t.Errorf("%q: the Job's hash changed: %t", edit, changed)
		}
	}
}

func TestSharedVolumes(t *testing.T) {
	enterProject(t)
	const chain = `
volumes: {one: {}, two: {}, nfs: {driver_opts: {type: nfs, o: "addr=192.0.2.1,nfsvers=4", device: ":/export"}}}
services:
  a: {image: app, volumes: ["one:/x"]}
  b: {image: app, volumes: ["one:/x", "two:/z"]}
  c: {image: app, volumes: ["two:/z", "nfs:/nfs"]}`
	run(t, chain, translate.Options{}).expect(t, chain, `
		Deployment/a requiredDuringSchedulingIgnoredDuringExecution:[{labelSelector:{matchLabels:{com.docker.compose.volume-group:one}}
		Deployment/c volume-group:one
		Deployment/c nfs:{path:/export,server:192.0.2.1}`)
	pinned := strings.Replace(chain, "nfs:/nfs", "/srv:/srv", 1)
	run(t, pinned, translate.Options{Node: "first"}).expect(t, pinned, "Deployment/a values:[first]\nvolumes Group:one Node:first")
}

func TestTraefik(t *testing.T) {
	labels := func(lines ...string) string {
		return `expose: [80], labels: ["traefik.http.` + strings.ReplaceAll(strings.Join(lines, `", "traefik.http.`), "'", "`") + `"]`
	}
	const rule, use = "routers.a.rule=Host('a.example')", "routers.a.middlewares=m@docker"
	checkWeb(t, map[string]string{
		labels(rule, "services.s.loadbalancer.server.port=3000"): "Ingress number:3000\nService port:3000\nservices http://a.example",
		labels("routers.a.rule=(Host('a.example') || Host('b.example')) && PathPrefix('/api')", use,
			"middlewares.m.stripprefix.prefixes=/api"): `
			Ingress host:b.example
			Ingress path:/api/?(.*)
			Ingress rewrite-target:/$1`,
		labels("routers.a.rule=Host('a.example.com')", use, "middlewares.m.redirectscheme.scheme=https",
			"routers.b.rule=Host('a.example.com')", "routers.b.tls.certResolver=le"): `
			Ingress/web-b certificate:letsencrypt
			Ingress !redirect
			Ingress/web-a !web`,
		labels(rule, use, "middlewares.m.basicauth.users=a:$$apr1$$x"):                                                        "Ingress auth-type:basic\nDeployment !apr1\nIngress !apr1",
		labels(rule, use, "middlewares.m.forwardauth.address=http://web:9/auth"):                                              "Ingress http://web.shop.svc:9/auth\nNetworkPolicy port:9,",
		labels(rule, use, "middlewares.m.ipallowlist.sourcerange=10.0.0.0/8", "middlewares.m.ipallowlist.ipstrategy.depth=2"): "error middleware m",
		labels(rule, "routers.a.middlewares=auth@file"):                                                                       "error middleware auth@file is not defined",
		labels(rule, "routers.a.entrypoints=vpn"):                                                                             "error entry point vpn",
		labels("routers.a.rule=Host('a.example') && !Path('/admin')"):                                                         "error negation",
		labels("routers.a.rule=HostRegexp('.+')"):                                                                             "error HostRegexp",
		`labels: [traefik.enable=false, traefik.port=80]`:                                                                     "Ingress !web",
	})
}

func TestIngressServesNoMoreThanTraefik(t *testing.T) {
	enterProject(t)
	for proxy, want := range map[string]string{
		`ports: ["80:80", "127.0.0.1:8080:8080"]`:                           "Ingress a.example",
		`ports: ["127.0.0.1:80:80"]`:                                        "error only on 127.0.0.1",
		`command: [--entryPoints.web.http.middlewares=auth]`:                "error middleware auth is not defined",
		`command: [--providers.docker.exposedByDefault=false]`:              "Ingress !a.example\nwarnings traefik.enable=true",
		`environment: {TRAEFIK_PROVIDERS_DOCKER_EXPOSEDBYDEFAULT: "false"}`: "Ingress !a.example",
	} {
		compose := `
services:
  web: {image: traefik/whoami, expose: [80], labels: ['traefik.http.routers.a.rule=Host("a.example")']}
  proxy: {image: "traefik:v3", ` + proxy + "}"
		run(t, compose, translate.Options{Skip: []string{"proxy"}}).expect(t, compose, want)
	}
}

func TestStorageWarnings(t *testing.T) {
	enterProject(t)
	const compose = `
volumes: {data: {driver_opts: {size: 1g}}}
services:
  a: {image: "postgres:17"}
  b: {image: "postgres:17", volumes: ["data:/data"]}`
	run(t, compose, translate.Options{}).expect(t, compose, `
		warnings service a: the database has no volume
		warnings !service b
		warnings volume data: driver_opts has no effect
		volumes Claim:data`)
}

func TestSwarmTemplates(t *testing.T) {
	checkWeb(t, map[string]string{`environment: {A: "{{.Task.Slot}}", B: "{{.Text}}"}`: "warnings template in A\nwarnings !in B"})
	const slots = `{services: {db: {image: app, volumes: ["db:/db"]}}, volumes: {db: {name: "db-{{.Task.Slot}}"}}}`
	run(t, slots, translate.Options{}).expect(t, slots, "error all replicas would share")
}
