package provisioner

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

func TestOnlyANewOrLastDemandCausesARound(t *testing.T) {
	shard := func(host int, port uint16) *corev1.Secret {
		name := fmt.Sprint("h", host)
		p := &ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: "a"}, VirtualHosts: []ingressconfig.VirtualHost{{Host: name, Port: port, Protocol: ingressconfig.HTTP}}}
		s, err := p.Secret(name, "ours")
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for _, shards := range []int{50, 5000} {
		all := newDemandSet()
		for i := range shards {
			if all.change(nil, shard(i, 80)) != (i == 0) {
				t.Fatalf("piece %d is misjudged", i)
			}
		}
		for i, step := range []struct {
			old, now *corev1.Secret
			want     string
		}{
			{shard(0, 80), shard(0, 80), "false 1 [tcp-80]"},
			{shard(0, 80), shard(0, 81), "true 2 [tcp-80 tcp-81]"},
			{shard(0, 81), shard(0, 81), "false 2 [tcp-80 tcp-81]"},
			{shard(1, 80), nil, "false 2 [tcp-80 tcp-81]"},
			{shard(0, 81), nil, "true 1 [tcp-80]"},
		} {
			matters := all.change(step.old, step.now)
			if got := fmt.Sprint(matters, len(all.demands()), gather(all.demands())["a"].Ports); got != step.want {
				t.Errorf("%d pieces, step %d: got %s, want %s", shards, i, got, step.want)
			}
		}
	}
}
