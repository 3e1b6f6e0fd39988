package trusted_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/trusted"
)

var network = trusted.Network{
	Peers:   []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.96.0.0/12")},
	Subnets: []netip.Prefix{netip.MustParsePrefix("192.168.90.0/24")},
	Names:   []string{"traefik"},
}

func find(text string) string {
	var all []string
	for _, m := range network.Find(text) {
		all = append(all, fmt.Sprintf("%s lacks %d", cmp.Or(m.Name, m.Range.String()), len(m.Missing)))
	}
	return strings.Join(all, ", ")
}

func TestMismatches(t *testing.T) {
	const docker = "172.16.0.0/12 lacks 2"
	for text, want := range map[string]string{
		"server {\n  set_real_ip_from 172.16.0.0/12; # not 10.0.0.0/8\n}":                 docker,
		"allow 127.0.0.1;\nallow 172.16.0.0/12;\ndeny all;":                               docker,
		"location /status { allow 172.16.0.0/12; deny all; }":                             docker,
		"set_real_ip_from 10.0.0.0/8;\nallow 172.16.0.0/12;":                              docker,
		"RemoteIPInternalProxy 172.16.0.0/12":                                             docker,
		"Require ip 172.16.0.0/12":                                                        docker,
		"servers {\n\ttrusted_proxies static 172.16.0.0/12\n}":                            docker,
		"--entrypoints.web.forwardedHeaders.trustedIPs=127.0.0.1/32,172.16.0.0/12":        docker,
		"host all all 172.16.0.0/12 scram-sha-256":                                        docker,
		"host all all 127.0.0.1/32 trust\nhostssl app app 172.16.0.0 255.240.0.0 md5":     docker,
		"acl internal src 172.16.0.0/12":                                                  docker,
		"mynetworks = 127.0.0.0/8 172.16.0.0/12":                                          docker,
		"TRUSTED_PROXIES=172.16.0.0/12 192.168.0.0/24":                                    docker,
		"GITEA__security__REVERSE_PROXY_TRUSTED_PROXIES=172.16.0.0/12":                    docker,
		"http:\n  trusted_proxies:\n    # Docker\n    - ::1\n    - \"172.16.0.0/12\"\r\n": docker,
		"'trusted_proxies' =>\n array (\n  0 => '172.16.0.0/12',\n ),":                    docker,
		"uvicorn\n--forwarded-allow-ips\n172.18.0.2":                                      "172.18.0.2/32 lacks 2",
		"TRUSTED_PROXIES=192.168.90.254":                                                  "192.168.90.254/32 lacks 2",
		"TRUSTED_PROXIES=10.244.0.0/16":                                                   "10.244.0.0/16 lacks 1",
		"location /a {\n allow 172.16.0.0/12;\n}\nlocation /b {\n allow all;\n}":          docker,
		"<KnownProxies>\n <string>172.16.0.0/12</string>\n</KnownProxies>":                docker,
		"ignoreip = 127.0.0.1/8 172.16.0.0/12":                                            docker,
		"RELAY_NETWORKS=:172.16.0.0/12":                                                   docker,
		"set_real_ip_from traefik;":                                                       "traefik lacks 2",
	} {
		if got := find(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestNoFalseAlarms(t *testing.T) {
	for _, text := range []string{
		"set_real_ip_from 10.0.0.0/8;\nset_real_ip_from 172.16.0.0/12;\nset_real_ip_from traefik;",
		"TRUSTED_PROXIES=172.16.0.0/12 10.244.0.0/16 10.96.0.0/12",
		"host all all 172.16.0.0/12 md5\nhost all all 0.0.0.0/0 md5",
		"host all all 172.16.0.0/12 md5\nhost all all all md5",
		"trusted_proxies static 172.16.0.0/12 private_ranges",
		"# set_real_ip_from 172.16.0.0/12;\n; trusted = 172.16.0.0/12\n * trusted: 172.16.0.0/12",
		"set_real_ip_from proxy;\nset_real_ip_from 172.64.0.0/13;",
		"allow 192.168.1.0/24;\nallow 172.31.0.0/16;\nallow 172.16.5.0/24;",
		"allow 127.0.0.1;\ndeny 172.16.0.0/12;",
		"allow all; deny 172.16.0.0/12;",
		"host all all 172.16.0.0/12 reject",
		"host traefik traefik 127.0.0.1/32 trust",
		"NO_PROXY=172.16.0.0/12,traefik",
		"AllowedIPs = 172.16.0.0/12",
		"ALLOWEDIPS=172.16.0.0/12",
		"WG_ALLOWED_IPS=172.16.0.0/12",
		"NEXTCLOUD_TRUSTED_DOMAINS=traefik",
		"trusted_proxies:\n  - 127.0.0.1\nupstreams:\n  - 172.17.0.1\n  - traefik",
		"allow_origin: http://172.17.0.1:8080",
		"DB_HOST=172.17.0.1",
		"# location /old { allow 127.0.0.1; } allow 172.16.0.0/12;",
	} {
		if got := find(text); got != "" {
			t.Errorf("%q: got %q", text, got)
		}
	}
}
