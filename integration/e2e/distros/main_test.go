//go:build long

// Package distros_test reproduces on Debian how other systems differ from it. It does not test those systems.
// (make test-distros)
package distros_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
