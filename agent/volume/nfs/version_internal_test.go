package nfs

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestNegotiate(t *testing.T) {
	for name, c := range map[string]struct {
		option       string
		rpcbind      bool
		v4, v3, want error
		tried        string
	}{
		"NFSv4":              {rpcbind: true, tried: "4.2"},
		"only NFSv3":         {rpcbind: true, v4: unix.EPROTONOSUPPORT, tried: "4.2 4.1 4.0 3"},
		"path only in NFSv3": {rpcbind: true, v4: unix.ENOENT, tried: "4.2 3"},
		"no rpcbind":         {v4: unix.ENOENT, want: unix.ENOENT, tried: "4.2"},
		"no locks":           {option: "nolock", v4: unix.ENOENT, tried: "4.2 3"},
		"wrong path":         {rpcbind: true, v4: unix.ENOENT, v3: unix.EACCES, want: unix.ENOENT, tried: "4.2 3"},
		"server is down":     {rpcbind: true, v4: unix.ETIMEDOUT, want: unix.ETIMEDOUT, tried: "4.2"},
		"chosen version":     {option: "vers=4.1", rpcbind: true, v4: unix.ENOENT, want: unix.ENOENT, tried: "4.1"},
	} {
		var tried []string
		err := negotiate([]string{c.option}, c.rpcbind, func(options []string) error {
			version := strings.TrimPrefix(options[len(options)-1], "vers=")
			tried = append(tried, version)
			if version == "3" {
				return c.v3
			}
			return c.v4
		})
		if !errors.Is(err, c.want) || strings.Join(tried, " ") != c.tried {
			t.Errorf("%s: got %v after the versions %v, want %v after %s", name, err, tried, c.want, c.tried)
		}
	}
}
