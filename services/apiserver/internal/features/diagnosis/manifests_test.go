package diagnosis_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/manifeststatus"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestManifestProblems(t *testing.T) {
	status := func(server, digest, failure string, age time.Duration) string {
		data, err := manifeststatus.Status{Files: map[string]manifeststatus.File{"web.yaml": {Digest: digest, Error: failure, Since: now.Add(-age)}}}.Data()
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf(`v1 ConfigMap kube-system/%s data: {directory: /m, files: %q}`, manifeststatus.Name(server), data["files"])
	}
	controlPlane := &viewv1.GetControlPlaneResponse{Raft: &clusterv1.ListMembersResponse{Members: []*clusterv1.Member{{Id: "s1"}, {Id: "s2"}}}}
	const invalid = "web.yaml:3: invalid YAML"
	for name, c := range map[string]struct{ objects, denied, want []string }{
		"equal":          {objects: []string{status("s1", "a", "", time.Hour), status("s2", "a", "", time.Hour)}},
		"new error":      {objects: []string{status("s1", "", invalid, time.Second)}},
		"removed server": {objects: []string{status("s3", "", invalid, time.Hour)}},
		"no permission":  {objects: []string{status("s1", "", invalid, time.Hour)}, denied: []string{"configmaps"}},
		"being copied":   {objects: []string{status("s1", "a", "", time.Hour), status("s2", "b", "", time.Second)}},
		"error": {objects: []string{status("s1", "", invalid, time.Minute), status("s2", "a", "", time.Hour)},
			want: []string{"DEGRADED ManifestFailed …Server s1 cannot apply /m/web.yaml | " + invalid}},
		"different": {objects: []string{status("s1", "a", "", time.Hour), status("s2", "b", "", time.Hour)},
			want: []string{"DEGRADED ManifestsDiffer …web.yaml differs between servers s1 and s2"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.denied = c.denied
			expect(t, new(diagnosis.Finder).Find(source, controlPlane, now), c.want...)
		})
	}
}
