package sleep

import "testing"

func TestEphemeralPortsNeedNotReturn(t *testing.T) {
	before := portSet{80: true, 40000: true}
	for name, tt := range map[string]struct {
		now, held portSet
		want      bool
	}{
		"another ephemeral port":  {portSet{80: true, 41000: true}, portSet{}, true},
		"no ephemeral port":       {portSet{80: true}, portSet{}, false},
		"another fixed port":      {portSet{81: true, 40000: true}, portSet{}, false},
		"a client needs the port": {portSet{80: true, 41000: true}, portSet{40000: true}, false},
	} {
		if got := serves(tt.now, tt.held, before); got != tt.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
