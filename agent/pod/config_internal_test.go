package pod

import "testing"

func TestCheckUnsafeSysctls(t *testing.T) {
	if err := CheckUnsafeSysctls([]string{"kernel.msg*", "kernel.sem", "net.*", "fs.mqueue.msg_max", "net/core/somaxconn"}); err != nil {
		t.Error(err)
	}
	for _, bad := range []string{"", "*", "vm.max_map_count", "kernel.*", "net.core.*.x", "net core", "fs.*", "user.max_user_namespaces", "user.*"} {
		if CheckUnsafeSysctls([]string{bad}) == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
