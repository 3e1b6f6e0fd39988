package containerd

import "testing"

func TestCheckVersion(t *testing.T) {
	for reported, accepted := range map[string]bool{
		"1.4.13~ds1": false, "v1.5.18": false, "1.5.9-0ubuntu3": false,
		"1.6.0": true, "1.6.20~ds1": true, "1.10.0": true, "v2.0.0-rc.1": true, "2.4.2+unknown": true, "0a1b2c3": true, "": true,
	} {
		if err := checkVersion(reported); (err == nil) != accepted {
			t.Errorf("version %q: got %v, want accepted=%t", reported, err, accepted)
		}
	}
}
