//go:build long

// Package closed_test checks from outside what an installed cluster exposes, and how it switches to WireGuard.
package closed_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
