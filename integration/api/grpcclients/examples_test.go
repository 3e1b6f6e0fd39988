// Package grpcclients tests the gRPC API with third-party clients: grpcurl, and clients generated from the
// protos in other languages.
package grpcclients_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/integration/framework/loopback"
	"github.com/musterhq/muster/sdk/sdktest"
)

// TestExamples runs the examples of the SDK, which its own tests run against a fake
// cluster, against a real server.
func TestExamples(t *testing.T) {
	s := loopback.Start(t)
	command := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-vet=off", "-run", "^Example", "./...")
	command.Dir = "../../../sdk"
	command.Env = append(os.Environ(), sdktest.ExampleServer+"="+s.GRPC, sdktest.ExampleFiles+"="+filepath.Dir(s.Files().CA))
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
