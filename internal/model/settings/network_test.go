package settings_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/settings"
)

func TestChooseOverlay(t *testing.T) {
	vxlan, routes := settings.Values{settings.Overlay: "vxlan"}, settings.Values{settings.Overlay: "routes"}
	oneServer := map[string]settings.Server{"a": {Flags: vxlan}, "b": {}}
	for name, test := range map[string]struct {
		stored    settings.Stored
		own       string
		encrypted bool
		want      string
	}{
		"the default":                        {want: "wireguard false"},
		"a flag that is not recorded yet":    {own: "routes", want: "routes false"},
		"another server's flag":              {stored: settings.Stored{Servers: oneServer}, want: "vxlan false"},
		"one flag in an encrypted cluster":   {stored: settings.Stored{Servers: oneServer}, own: "vxlan", encrypted: true, want: "wireguard false"},
		"all flags in an encrypted cluster":  {stored: settings.Stored{Copied: vxlan}, encrypted: true, want: "vxlan false"},
		"a switch by hand that is half done": {stored: settings.Stored{Servers: oneServer}, own: "wireguard", want: "wireguard false"},
		"an administrator's":                 {stored: settings.Stored{Set: routes, Copied: vxlan}, encrypted: true, want: "routes true"},
	} {
		overlay, isSet := test.stored.ChooseOverlay(test.own, test.encrypted)
		if got := fmt.Sprint(overlay, " ", isSet); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestChooseTrustedNetworks(t *testing.T) {
	stored := settings.Stored{Servers: map[string]settings.Server{"a": {Flags: settings.Values{settings.TrustedNetworks: "10.1.0.0/16"}}}}
	own := settings.Values{settings.TrustedNetworks: "10.2.0.0/16, 10.1.0.0/16"}
	if got := fmt.Sprint(stored.ChooseTrustedNetworks(own)); got != "[10.1.0.0/16 10.2.0.0/16]" {
		t.Errorf("the servers' flags trust %s", got)
	}
	stored.Set = settings.Values{settings.TrustedNetworks: ""}
	if got := stored.ChooseTrustedNetworks(own); len(got) > 0 {
		t.Errorf("an administrator's empty list trusts %s", got)
	}
}

func TestNetworkSettingsNeedTheirLevel(t *testing.T) {
	values := settings.Values{settings.Overlay: "vxlan", "backup-keep": "3"}
	if settings.CheckLevel(level.Floor, values) == nil || settings.CheckLevel(level.NetworkSettings, values) != nil {
		t.Error("the overlay must be rejected exactly below its level")
	}
	if got := fmt.Sprint(values.At(level.Floor)); got != "map[backup-keep:3]" {
		t.Errorf("a cluster below the level stores %s", got)
	}
}
