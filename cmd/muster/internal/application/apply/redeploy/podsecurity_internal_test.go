package redeploy

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

func TestSamplePodHasTheWorkloadsName(t *testing.T) {
	all, err := manifest.Source{}.Parse([]byte("apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}"), "web.yaml")
	if err != nil {
		t.Fatal(err)
	}
	pod := samplePod(all[0])
	if pod.Name != "web" {
		t.Errorf("got the name %q, want web", pod.Name)
	}
}
