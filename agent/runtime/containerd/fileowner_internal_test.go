package containerd

import (
	"syscall"
	"testing"

	specs "github.com/opencontainers/runtime-spec/specs-go"
)

func TestMayWrite(t *testing.T) {
	user := specs.User{UID: 472, GID: 473, AdditionalGids: []uint32{33}}
	for file, want := range map[syscall.Stat_t]bool{
		{Mode: 0o644}:                    false,
		{Mode: 0o664, Uid: 1000}:         false,
		{Mode: 0o644, Gid: 473}:          false,
		{Mode: 0o664, Gid: 33}:           true,
		{Mode: 0o666}:                    true,
		{Mode: 0o400, Uid: 472, Gid: 10}: true,
	} {
		if mayWrite(user, &file) != want || !mayWrite(specs.User{}, &file) {
			t.Errorf("mode %o, owner %d:%d: want %t for the user, and true for root", file.Mode, file.Uid, file.Gid, want)
		}
	}
}
