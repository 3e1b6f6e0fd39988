package inherit

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestParse(t *testing.T) {
	settings, paths, err := parse([]byte(`name: old
join: secret
advertise-address: 10.0.0.1
max-pods: 20 # a comment
node-labels:
  disk: ssd
disable:
- ingress
dashboard-host: "a: b"
audit-log-path: /var/log/audit
encryption-key-file: [/etc/one, /etc/two]
`))
	const want = `map[audit-log-path:/var/log/audit dashboard-host:"a: b" disable:["ingress"] encryption-key-file:["/etc/one", "/etc/two"] ` +
		`max-pods:20 node-labels:{"disk": "ssd"}] [/etc/one /etc/two] <nil>`
	if got := fmt.Sprint(settings, paths, err); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestOfOmitsWhatTheClusterManages(t *testing.T) {
	node := &corev1.Node{}
	node.Labels = map[string]string{corev1.LabelHostname: "old", "disk": "ssd"}
	node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable}, {Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}
	traits := Of(node)
	if got := fmt.Sprint(traits.Labels, traits.Settings()); got != "map[disk:ssd] map[register-with-taints:gpu:NoSchedule]" {
		t.Error(got)
	}
}
