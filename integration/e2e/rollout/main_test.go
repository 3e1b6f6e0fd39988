//go:build e2e

package rollout_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
