//go:build long

// Package ssh_test runs `muster machine` on a laptop, against machines with systemd, OpenSSH and sudo. (make test-ssh)
package ssh_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
