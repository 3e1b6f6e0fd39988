package translate_test

import (
	"errors"
	"os"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

func TestTrustedAddresses(t *testing.T) {
	enterProject(t)
	const setting = "trusted_proxies:\n  - 172.16.0.0/12\n"
	if err := errors.Join(os.WriteFile("large/configuration.yaml", []byte(setting), 0o644), os.WriteFile("html/README.md", []byte(setting), 0o644),
		os.WriteFile("nginx.conf", []byte("set_real_ip_from proxy;"), 0o644)); err != nil {
		t.Fatal(err)
	}
	plan, err := clusternetwork.Choice{PodCIDR: "10.1.0.0/16", ServiceCIDR: "10.2.0.0/16"}.Plan()
	if err != nil {
		t.Fatal(err)
	}
	cidrs := plan.Families()[0]
	const both, nginx = "add 10.1.0.0/16 and 10.2.0.0/16 to", `volumes: ["./nginx.conf:/n:ro"]`
	for _, test := range []struct {
		web, proxy string
		options    translate.Options
		want       string
	}{
		{web: `environment: {TRUSTED_PROXIES: "172.16.0.0/12 hunter2"}`, want: "warnings variable TRUSTED_PROXIES trusts 172.16.0.0/12\nwarnings !hunter2\nwarnings " + both},
		{web: `command: [serve, --trusted-proxies, 172.18.0.0/16], ports: ["81:80"]`, want: "warnings command trusts\nwarnings through another node"},
		{web: `volumes: ["./large:/config"]`, want: "warnings ./large/configuration.yaml trusts"},
		{web: `volumes: ["./html:/html:ro"]`, want: "warnings !trusts"},
		{web: `environment: [TRUSTED_PROXIES=10.1.0.0/16]`, want: "warnings trusts the pod CIDR\nwarnings add 10.2.0.0/16 to"},
		{web: `environment: [TRUSTED_PROXIES=10.1.0.0/16], network_mode: host`, want: "warnings !trusts"},
		{web: `environment: [TRUSTED_PROXIES=10.1.0.0/16]`, options: translate.Options{Domains: []string{"web:80=a.example"}}, want: "warnings !trusts"},
		{web: nginx, want: "warnings !trusts"},
		{web: nginx, proxy: "scale: 2", want: "warnings ./nginx.conf trusts the name proxy\nwarnings " + both},
		{web: nginx, options: translate.Options{Skip: []string{"proxy"}}, want: "warnings replace the name with 10.1.0.0/16"},
	} {
		compose := "services: {web: {image: app, " + test.web + "}, proxy: {image: app, " + test.proxy + "}}"
		test.options.CIDRs = cidrs
		run(t, compose, test.options).expect(t, compose, test.want)
	}
}
