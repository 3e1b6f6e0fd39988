package order_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/internal/security/pki"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestOnlyAdministratorsSignOrders(t *testing.T) {
	ca, other := must(pki.NewCA("own")), must(pki.NewCA("own"))
	node := must(ca.IssuePair(pki.NodeIdentity("n1"), nil, time.Hour))
	o := order.Order{Serial: 7, Version: "1.2.0", Nodes: []string{"n1"}, Binaries: map[string]order.Binary{"amd64": {SHA256: "sum-one", Size: 1}}}
	by := func(ca *pki.CA, who pki.Identity, life time.Duration) string {
		return must(o.Sign(must(ca.IssuePair(who, nil, life))))
	}
	good := by(ca, pki.AdminIdentity(), time.Hour)
	if got, err := order.Open(good, node); err != nil || !reflect.DeepEqual(got, o) {
		t.Errorf("the administrator's order is %+v: %v", got, err)
	}
	for name, text := range map[string]string{
		"another program":   strings.Replace(good, "sum-one", "sum-two", 1),
		"a node":            must(o.Sign(node)),
		"a user":            by(ca, pki.Identity{User: "jane", Groups: []string{"admins"}}, time.Hour),
		"another cluster":   by(other, pki.AdminIdentity(), time.Hour),
		"an expired signer": by(ca, pki.AdminIdentity(), -time.Second),
		"no signature":      `{"order":{"version":"1.2.0"}}`,
		"nothing":           "",
	} {
		if got, err := order.Open(text, node); err == nil || got.Version != "" {
			t.Errorf("%s: it opens as %+v", name, got)
		}
	}
}

func TestOldOrdersAreNotFollowed(t *testing.T) {
	now := time.Unix(1e9, 0)
	o := order.Order{Serial: 7, Expires: now}
	if o.Current(7, now) != nil || o.Current(8, now) == nil || o.Current(7, now.Add(time.Second)) == nil {
		t.Error("an order counts until it expires, or a newer one was seen")
	}
}

func TestVersionsAreNamesOfDirectories(t *testing.T) {
	for text, want := range map[string]string{
		"v1.2.0": "1.2.0", "1.0.0~rc.1+3.gabc": "1.0.0~rc.1+3.gabc", "4b3ab64": "4b3ab64", "abcdefa-dirty": "abcdefa-dirty",
		"": "", "..": "", "1/../../bin": "", "upgrader": "", "abrot": "", "1.2\n": "",
	} {
		if got, err := order.ParseVersion(text); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is %q (%v), want %q", text, got, err, want)
		}
	}
	for pair, want := range map[[2]string]bool{
		{"1.2.0", "v1.2.0"}: true, {"1.0.0+3.gabc", "v1.0.0-3-gabc"}: true, {"0.0.0+20260101.4b3ab64", "4b3ab64"}: true,
		{"0.4.0+20260101.4b3ab64", "v0.4.0-20260101.4b3ab64"}: true, {"0.4.0+20260101.4b3ab64", "v0.4.0"}: false,
		{"1.2.0", "v1.2.1"}: false, {"1.2.0", "2.0"}: false, {"1.2.0", ""}: false,
	} {
		if order.SameVersion(pair[0], pair[1]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}
