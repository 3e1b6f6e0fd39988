//go:build long

package ssh_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/text/shell"
)

// shop records an order for each request to /cgi-bin/order?ITEM, and responds with all orders.
const shop = `name: shop
services:
  web:
    image: busybox:latest
    expose: ["8000"]
    volumes: ["orders:/data"]
    init: true
    command:
    - sh
    - -c
    - |
      mkdir -p /tmp/www/cgi-bin && cd /tmp/www
      printf '%s\n' '#!/bin/sh' 'echo "$$QUERY_STRING" >>/data/orders; sync /data/orders; echo; cat /data/orders' >cgi-bin/order
      chmod +x cgi-bin/order
      exec httpd -f -p 8000
volumes:
  orders:
`

const (
	s3Flags     = " --backup-s3-endpoint https://s3.example.com"
	destination = "s3://backups/prod"
	// environment is what the operator's shell has exported.
	environment = "export AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY=" + providedSecret + "\n"
)

// operator types commands on the laptop, and never logs in to a machine.
type operator struct {
	*lab
	providers *providers
	// typed are the commands that change something, and orders are what the shop has confirmed.
	typed, orders []string
}

func newOperator(t *testing.T) *operator {
	l := newLAN(t)
	return &operator{lab: l, providers: newProviders(t, l)}
}

// rent boots blank machines.
func (o *operator) rent(t *testing.T, names ...string) (all []*machines.Machine) {
	t.Helper()
	for _, name := range names {
		m := o.boot(t, name)
		o.providers.introduce(t, m)
		all = append(all, m)
	}
	return all
}

// types runs and counts a command that must succeed.
func (o *operator) types(t *testing.T, line string, want ...string) {
	t.Helper()
	o.typed = append(o.typed, line)
	check(t, o.run(t, environment+"setsid --wait "+line, want...))
}

// checkShop checks HTTPS with a verified certificate, the application's data, a new backup in the bucket, and the status.
func (o *operator) checkShop(t *testing.T, step string) {
	t.Helper()
	o.orders = append(o.orders, step)
	o.laptop.Wait(t, "curl -fsS --max-time 5 'https://"+domain+"/cgi-bin/order?"+step+"'", o.orders...)
	before := o.laptop.Must(t, environment+"muster backup list "+destination+s3Flags)
	check(t, o.run(t, "muster backup now", destination, "test restore succeeded"))
	if after := o.laptop.Must(t, environment+"muster backup list "+destination+s3Flags); after == before {
		t.Fatalf("%s: the bucket has no new backup:\n%s", step, after)
	}
	o.laptop.Must(t, "muster backup -o json | tee status.json; ! grep -E 'VOLUME_STATE_(FAILED|UNPROTECTED|PENDING)' status.json", "VOLUME_STATE_PROTECTED")
	t.Log(o.laptop.Wait(t, "muster status"))
}

// TestSecondMonth creates a protected cluster with three commands. Then it replaces each server, upgrades, loses all
// machines and restores them, only from the laptop.
func TestSecondMonth(t *testing.T) {
	o := newOperator(t)
	old := o.rent(t, "first", "second", "third")
	o.providers.point(t, old[0].Address, append(old, o.laptop)...)
	o.laptop.Must(t, "printf %s "+shell.Quote(shop)+" >compose.yaml")

	o.types(t, "muster machine init first second third --from release")
	o.laptop.Must(t, "muster image load "+harness.Root()+"/build/images/busybox.tar") // The lab has no Docker Hub.
	o.types(t, "muster compose up --domain web="+domain)
	o.types(t, "muster backup setup "+destination+s3Flags+" --alerts https://alerts.example.com/hook")
	if o.providers.alerts.Load() == 0 {
		t.Error("the receiver got no test alert")
	}
	o.checkShop(t, "created")

	var current []*machines.Machine
	for i, name := range []string{"fourth", "fifth", "sixth"} {
		current = append(current, o.rent(t, name)...)
		o.types(t, "muster machine replace "+old[i].Name+" "+name+" --yes --from release")
		old[i].Crash(t)
		o.providers.point(t, current[0].Address, append(current, o.laptop)...)
		o.checkShop(t, "replaced-"+old[i].Name)
	}
	o.checkReady(t, "fourth", "fifth", "sixth")
	o.checkVoters(t, 3)

	o.laptop.Must(t, packNewer)
	o.laptop.Wait(t, "muster upgrade status >status; ! grep 'no upgrader' status")
	o.types(t, "muster upgrade newer")
	o.laptop.Must(t, "test $(muster machine list | grep -c ' v9\\.') = 3")
	o.checkShop(t, "upgraded")

	for _, m := range current {
		m.Crash(t)
	}
	current = o.rent(t, "seventh", "eighth", "ninth")
	o.providers.point(t, current[0].Address, append(current, o.laptop)...)
	o.types(t, "muster machine init seventh eighth ninth --from newer --restore "+destination+s3Flags,
		"PVC shop/orders", `is now "muster"`)
	o.checkShop(t, "restored")
	o.checkReady(t, "seventh", "eighth", "ninth")
	o.checkVoters(t, 3)
	alerts := o.providers.alerts.Load()
	o.laptop.Must(t, "muster alerts test")
	if o.providers.alerts.Load() == alerts {
		t.Error("the restored cluster has lost its receiver")
	}
	t.Log(fmt.Sprint(len(o.typed), " commands:\n", strings.Join(o.typed, "\n")))
}
