//go:build e2e

package plugins_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/loopdriver"
)

func TestMain(m *testing.M) { harness.Main(m, loopdriver.Programs) }
