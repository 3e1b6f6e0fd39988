package admission_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestPodSecurityOfUlimits(t *testing.T) {
	const memlock, usual = `"memlock":{"soft":-1,"hard":-1}`, `"nofile":{"soft":65536,"hard":65536},"nproc":{"soft":-1,"hard":-1}`
	const detail = `:latest": ulimits (container "a" must not set memlock above 8388608)`
	for _, c := range []struct{ level, ulimits, want string }{
		{"privileged", memlock, ""},
		{"restricted", usual, ""},
		{"baseline", memlock, `pods "p" is forbidden: violates PodSecurity "baseline` + detail},
		{"restricted", memlock, `pods "p" is forbidden: violates PodSecurity "restricted` + detail},
	} {
		p := pod(t, safeSpec)
		p.Annotations = map[string]string{dockercompat.ContainerOptions: `{"a":{"ulimits":{` + c.ulimits + `}}}`}
		v := stored(t, account, namespace("pod-security.kubernetes.io/enforce: "+c.level))
		expect(t, admit(t, v, p, nil), outcome{err: c.want})
	}
}
