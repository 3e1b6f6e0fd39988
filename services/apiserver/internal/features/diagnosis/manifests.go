package diagnosis

import (
	"fmt"
	"maps"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/manifeststatus"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/text/clip"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// manifests reports the files in the servers' manifests directories that fail, or differ between servers. It
// ignores the status that a removed server has left behind.
func (s *serverRules) manifests(members []*clusterv1.Member) {
	type version struct {
		manifeststatus.File
		server string
	}
	first := map[string]version{}
	for _, m := range members {
		server := m.GetId()
		r := ref{configMaps, manifeststatus.Namespace, manifeststatus.Name(server)}
		configMap, _ := get[corev1.ConfigMap](s.scan, r)
		status := manifeststatus.Of(configMap)
		for _, name := range slices.Sorted(maps.Keys(status.Files)) {
			file := status.Files[name]
			if file.Error != "" && s.past(file.Since, shortGrace) {
				text := clip.Ellipsis(file.Error, maxText) // A parser's error quotes the file, which may have a Secret.
				s.report(&problem{id: identify(finding.ManifestFailed, server, name), cause: finding.ManifestFailed, subject: r, since: file.Since,
					title:       fmt.Sprintf("Server %s cannot apply %s", server, path.Join(status.Directory, name)),
					explanation: s.quoting(r, text, "The file is invalid, or the API server rejects an object in it.", text), command: r.describe(),
					next: "Correct the file on the server, or create what it depends on. The server retries automatically."})
			}
			switch other, seen := first[name]; {
			case file.Digest == "":
			case !seen:
				first[name] = version{file, server}
			case other.Digest != file.Digest && s.past(instant.Latest(other.Since, file.Since), grace):
				s.report(&problem{id: identify(finding.ManifestsDiffer, name), cause: finding.ManifestsDiffer, subject: r, since: instant.Latest(other.Since, file.Since),
					title:       fmt.Sprintf("Manifest %s differs between servers %s and %s", name, other.server, server),
					explanation: "Each server applies its copy when it starts, so a restart can revert the objects.",
					next:        "Copy the current file to the other servers, or keep it on only one server."})
			}
		}
	}
}
