package translate_test

import "testing"

func TestProcess(t *testing.T) {
	checkWeb(t, map[string]string{
		`command: "echo 'a b' $$HOME $$(date)"`: "Deployment args:[echo,a b,$$HOME,$$(date)]\nDeployment imagePullPolicy:IfNotPresent",
		`entrypoint: sh, command: []`:           "Deployment command:[sh]\nDeployment !args",
		`entrypoint: "", command: [a]`:          "Deployment command:[a]",
		`entrypoint: []`:                        "Deployment clearEntrypoint:true",
		`entrypoint: [""]`:                      "error set command",
		`environment: {A: "$$x", "l[0]": b, UNSET_NAME: }`: `Secret data:{A:JHg=}
			Deployment name:l[0],valueFrom`,
		`command: "run -p${DB_PASSWORD}"`: "Deployment -p$(COMPOSE_DB_PASSWORD)\nDeployment !hunter2\nSecret COMPOSE_DB_PASSWORD:",
		`environment: {PASS: "${DB_PASSWORD}"}, healthcheck: {test: "ping -a ${DB_PASSWORD}", interval: 500ms}`: `
			Deployment command:[/bin/sh,-c,ping -a $(COMPOSE_DB_PASSWORD)]
			Deployment interval:500ms`,
		`labels: {a: "${DB_PASSWORD}", b: c, d: "e f", "g h": i}`: "Deployment !hunter2\nDeployment b:c\nDeployment d:e f\nwarnings label g h",
		`environment: {PASS: "${DB_PASSWORD}"}, command: "psql -U hunter2 $$DB_PASSWORD", labels: [a=hunter2]`: `
			Deployment args:[psql,-U,hunter2,$$DB_PASSWORD]
			Deployment a:hunter2
			Secret !COMPOSE`,
		`x-a: &a ["${NONE:-$DB_PASSWORD}"], entrypoint: *a, labels: ["a=$DB_PASSWORD"]`: "Deployment !hunter2",
		`healthcheck: {disable: true}`:                "Deployment !healthcheck",
		`user: "app:1", ulimits: {nofile: 9}`:         "Deployment user:app:1,ulimits:{nofile:{soft:9,hard:9}}",
		`ulimits: {files: 9}`:                         "error :2: service web: ulimits: ",
		`stop_signal: "2", stop_grace_period: 1500ms`: "Deployment stopSignal:SIGINT\nDeployment terminationGracePeriodSeconds:4",
		`post_start: [{command: a}], pre_stop: [{command: "b ${DB_PASSWORD}"}]`: `Deployment postStart:{exec:{command:[a]}}
			Deployment eval $COMPOSE_PRE_STOP
			Deployment !hunter2`,
		`user: a, post_start: [{command: a, user: root}]`:          "error another user",
		`volumes: ["data:/d"], pre_start: [{command: a, user: b}]`: "Deployment web-pre-start-0:{user:b,fillVolumes:[/d],noServiceVariables:true}",
		`pre_start: [{command: a, cpuset: "1"}]`:                   "error cpuset is not supported",
		`cap_add: [cap_chown], cap_drop: [ALL, CHOWN], init: true`: "Deployment add:[CHOWN],drop:[ALL]\nDeployment shareProcessNamespace:true",
		`pid: host, init: true`:                                    "Deployment hostPID:true\nDeployment !shareProcess",
		`security_opt: ["no-new-privileges:true"]`:                 "Deployment allowPrivilegeEscalation:false",
		`sysctls: {net.core.somaxconn: 9, vm.swappiness: 1}`:       "error vm.swappiness applies to the whole machine",
		`sysctls: {net.core.somaxconn: 9, kernel.msgmax: 1}`:       "warnings kernel.msgmax\nwarnings !somaxconn",
		`sysctls: {net.netfilter.nf_conntrack_max: 9}`:             "error nf_conntrack_max applies to the whole machine",
		`sysctls: {net.core.rmem_max: 9}`:                          "error net.core.rmem_max applies to the whole machine",
		`mem_limit: 8g, cpus: 0.1`:                                 "Deployment limits:{cpu:100m,memory:8Gi},requests:{cpu:0,memory:0}",
		`platform: linux/x86_64, pull_policy: always`:              "Deployment kubernetes.io/arch:amd64\nDeployment imagePullPolicy:Always",
		`cpuset: "1", mac_address: "02:00:00:00:00:01", umask: 0`:  "error cpuset is not\nerror fixed addresses\nerror umask is not",
		`logging: {options: {max-size: 1m}}`:                       "warnings logging.options has no effect",
		`x-muster: {size: 1Gi}`:                                    "error unknown key 'size'",
		`deploy: {placement: {constraints: [node.labels.a != b]}}`: "Deployment key:a,operator:NotIn,values:[b]",
		`deploy: {update_config: {failure_action: rollback}}`:      "Deployment muster.io/rollout-on-failure:rollback",
		`restart: "no"`:       "Job backoffLimit:0\nJob restartPolicy:Never",
		`restart: always`:     "Deployment !keep-completed\nDeployment maxSurge:1,maxUnavailable:0",
		`restart: on-failure`: "Deployment keep-completed:true\nDeployment restartPolicy:OnFailure",
		`deploy: {mode: global}, volumes: ["/var/log:/var/log:ro"]`: "DaemonSet hostPath",
	})
}

func TestNetwork(t *testing.T) {
	checkWeb(t, map[string]string{
		`tty: false`:                         "Service/web name:all\nService/web all-ports:true\nDeployment host-names:web,shop-web-1",
		`hostname: My_Host`:                  "Deployment hostnameOverride:my-host\nService dns-aliases:shop-web-1,my_host",
		`extra_hosts: [A=::1]`:               "Deployment hostnames:[a],ip:::1",
		`extra_hosts: {h: host-gateway}`:     "error choose it with --node",
		`hostname: a, domainname: b.example`: "Deployment host-names:a.b.example,web,",
		`dns_opt: ["ndots:1"]`:               "Deployment name:ndots,value:1",
		`network_mode: none`:                 "Service !web\nNetworkPolicy policyTypes:[Ingress,Egress]\nNetworkPolicy !ingress:",
		`network_mode: host`:                 "Deployment hostNetwork:true\nDeployment type:Recreate\nNetworkPolicy !web",
		`deploy: {endpoint_mode: dnsrr}`:     "Service clusterIP:None\nService !all-ports\nDeployment !host-names",
		`ports: ["8080-8081:80-81", "53:53/udp", "[::]:8080:80"]`: `Service/web-published port:8081,protocol:TCP,targetPort:81
			Service/web-published name:udp-53
			NetworkPolicy {port:81,protocol:TCP}`,
		`ports: ["80", "30080:81"]`: "Service/web-nodeport nodePort:30080\nService/web-nodeport name:tcp-80",
		`ports: ["127.0.0.1:8080:80", "[::1]:8080:80", "127.0.0.1::81"]`: `Deployment containerPort:80,hostIP:127.0.0.1,hostPort:8080
			Deployment containerPort:81,hostIP:127.0.0.1,hostPort:6
			Service/web- !web
			NetworkPolicy !ports`,
		`ports: ["192.0.2.7:80:80"]`:     "error choose it with --node",
		`ports: ["22:22", "9:9/sctp"]`:   "error port 22 is reserved\nerror sctp",
		`ports: ["81:80", "81:82"]`:      "error already published",
		`ports: ["81:80", "81-82:8000"]`: "Service/web-published port:82",
	})
}

func TestMounts(t *testing.T) {
	checkWeb(t, map[string]string{
		`volumes: ["data:/a", {type: volume, source: data, target: /b, volume: {nocopy: true, subpath: x}}]`: `
			Deployment fillVolumes:[/a]
			Deployment mountPath:/b,name:data,subPath:x
			Deployment type:Recreate
			volumes Claim:data DockerName:shop_data`,
		`volumes: ["./nginx.conf:/etc/nginx.conf"]`:  "Deployment mode:420\nwarnings !127.0.0.11\nwarnings is writable",
		`volumes: ["./html:/html:ro"]`:               "Deployment path:content/css/a.css\nDeployment subPath:content\nDeployment maxSurge:1",
		`volumes: ["./html:/a", "./html/css:/b:ro"]`: "Deployment readOnly:true,subPath:css\nvolumes shop/html Group\nSecret !web",
		`volumes: ["./html:/html:ro", "./nginx.conf:/html/a.conf:ro"]`: `
			Deployment path:css/a.css
			Deployment readOnly:true},{mountPath:/html/a.conf`,
		`volumes: ["./large:/a:ro"]`:                                                      "volumes shop/large Group\nwarnings only once",
		`volumes: ["./app.db:/app.db"]`:                                                   "volumes shop/app.db Group\nDeployment subPath:app.db",
		`volumes: ["./conf.d:/etc/conf.d"]`:                                               "volumes Upload: Group\nwarnings is not created",
		`volumes: ["./a.conf:/a.conf"]`:                                                   "error ./a.conf does not exist",
		`volumes: ["/srv:/srv"]`:                                                          "error /srv is on one machine",
		`volumes: ["/etc/localtime:/etc/localtime"]`:                                      "Deployment hostPath",
		`volumes: ["/var/run/docker.sock:/s"]`:                                            "error no Docker API",
		`volumes: ["data:/uploads"], deploy: {update_config: {order: start-first}}`:       "Deployment maxSurge:1",
		`volumes: ["data:/var/lib/mysql"], deploy: {update_config: {order: start-first}}`: "Deployment Recreate\nwarnings start-first",
	})
}

func TestRestrictedLevel(t *testing.T) {
	const hardened = `cap_drop: [ALL], security_opt: [no-new-privileges], `
	checkWeb(t, map[string]string{
		hardened + `user: app`:   "Deployment runAsNonRoot:true\nDeployment seccompProfile:{type:RuntimeDefault}",
		hardened + `user: "0:9"`: "Deployment !runAsNonRoot",
		hardened + `user: root`:  "Deployment !runAsNonRoot",
		`user: app`:              "Deployment !runAsNonRoot",
	})
}

func TestSettingsWithAnEquivalent(t *testing.T) {
	const router = `expose: [80], labels: ['traefik.http.routers.a.rule=Host("a.example")', traefik.http.routers.a.tls=true,
  traefik.http.routers.a.middlewares=m, traefik.http.middlewares.m.`
	checkWeb(t, map[string]string{
		`privileged: true, device_cgroup_rules: [a], security_opt: [systempaths=unconfined]`: "Deployment privileged:true",

		`volumes: ["/dev/shm:/a:rshared"]`:                               "Deployment HostToContainer",
		`volumes: ["/dev/shm:/a:rshared"], cap_add: [SYS_ADMIN]`:         "error needs privileged",
		`extra_hosts: ["a b:192.0.2.1"]`:                                 "Deployment hostnames:[b]",
		`ports: [{target: 80, app_protocol: HTTP 2}]`:                    "Service !appProtocol",
		`deploy: {update_config: {delay: 20m}}`:                          "Deployment progressDeadlineSeconds:1800",
		`deploy: {placement: {preferences: [spread: node.id]}}`:          "Deployment topologyKey:kubernetes.io/hostname",
		`deploy: {placement: {constraints: [node.hostname == Big]}}`:     "Deployment values:[big]",
		router + `buffering.maxRequestBodyBytes=100]`:                    "Ingress proxy-body-size:100",
		router + `headers.customRequestHeaders.X-Forwarded-Proto=https]`: "Ingress host:a.example",
		router + `headers.frameDeny=true]`:                               "Ingress X-Frame-Options:DENY",
	})
}
