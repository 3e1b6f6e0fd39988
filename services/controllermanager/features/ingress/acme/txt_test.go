package acme

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/dns01"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
)

func TestRemovalIsRetriedForADay(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		var log bytes.Buffer
		o := &orderer{observer: &observer{Client: sdktest.New(t).Client(t), Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		began := time.Now().Add(-23*time.Hour - 40*time.Minute)
		c := &certificate{key: controller.Request{Namespace: "shop", Name: "tls"}}
		c.record = c.record.Publishing([]schedule.TXT{{Issuer: "deleted", Name: "_acme-challenge.a.test", Created: began}}).For(schedule.Want{Issuer: "another"})
		for len(c.record.Cleanup.Records) > 0 {
			if !o.cleanupDue(c) {
				until, err := o.deleteRecord(t.Context(), c)
				if err != nil || until.IsZero() || !strings.Contains(c.record.Cleanup.Problem, "there is no issuer") {
					t.Fatalf("the record is kept until %v: %v; %+v", until, err, c.record)
				}
				time.Sleep(time.Until(until))
			} else if err := o.cleanUp(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		if time.Since(began) != 24*time.Hour || strings.Count(log.String(), "record=_acme-challenge.a.test") != 1 {
			t.Errorf("after %v: %s", time.Since(began), &log)
		}
	})
}

func TestDNSIssuersShareNoAccount(t *testing.T) {
	names := map[string]bool{}
	for _, i := range []*issuer.Issuer{{Name: "http"}, {Name: "a", DNS: &dns01.Config{}}, {Name: "b", DNS: &dns01.Config{}}} {
		i.KeyID = "bound"
		names[accountName(i, (&attempt{certificate: &certificate{issuer: i}}).scope())] = true
	}
	if len(names) != 3 {
		t.Errorf("accounts: %v", names)
	}
}

func TestOrdersThatWouldRemoveEachOthersRecordsTakeTurns(t *testing.T) {
	for provider, concurrent := range map[string]bool{"duckdns": false, "porkbun": false, "rfc2136": true} {
		var all orderLimiter
		woken := false
		all.subscribe(func(controller.Request) { woken = true })
		i := &issuer.Issuer{DNS: &dns01.Config{Provider: provider}}
		end := all.takeOrder(i, controller.Request{Name: "a"})
		second := all.takeOrder(i, controller.Request{Name: "b"}) != nil
		end()
		all.next()
		if second != concurrent || woken == concurrent {
			t.Errorf("%s: second order started %v, woken %v", provider, second, woken)
		}
	}
}

func TestDNSOrdersLeaveASlotForHTTP(t *testing.T) {
	var all orderLimiter
	all.subscribe(func(controller.Request) {})
	for _, name := range []string{"a", "b", "c", "d"} {
		all.takeOrder(&issuer.Issuer{Directory: "shared", DNS: &dns01.Config{Provider: "rfc2136"}}, controller.Request{Name: name})
	}
	if all.takeOrder(&issuer.Issuer{Directory: "shared"}, controller.Request{Name: "http"}) == nil {
		t.Error("DNS-01 orders block an HTTP-01 order")
	}
}
