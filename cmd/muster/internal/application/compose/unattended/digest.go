package unattended

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// digest hashes a plan without images of directories. Such a plan has each mounted file in a Secret or in a volume's
// upload, so digest also checks all files that a deployment reads later.
func digest(p *project.Project, plan *translate.Plan) (string, error) {
	removeImplied(plan)
	parts := []any{plan.Project, plan.Objects, plan.Services, plan.Mounts.Standbys, p.Unset}
	for _, s := range plan.Services { // These settings take effect only during a deployment.
		config := p.Services[s.Name]
		hosts := slices.Sorted(slices.Values(config.ExtraHosts.AsList("=")))
		parts = append(parts, config.PullPolicy, config.PullRefreshAfter, config.Deploy, config.VolumesFrom, hosts)
	}
	for _, protection := range plan.Protections { // Only a deployment records them.
		parts = append(parts, protection)
	}
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(append(parts, translate.ClaimNames(p.Project))); err != nil {
		return "", err
	}
	for _, v := range plan.Volumes {
		if v.Upload == "" {
			continue
		}
		_, _ = fmt.Fprintln(sum, v.Claim)
		if err := hashTree(sum, p, v.Upload); err != nil {
			return "", fmt.Errorf("service %s mounts %s: %w", v.Services[0], p.Local[v.Upload], err)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}

// removeImplied removes the annotations that follow from the rest of a plan. v0.6.0 removes them too, so its runner
// computes the same digest, and deploys nothing after a rollback.
func removeImplied(plan *translate.Plan) {
	for _, object := range plan.Objects {
		removeAnnotation(object, dockercompat.SourceAddress)
	}
	for _, s := range plan.Services {
		removeAnnotation(s.Workload, dockercompat.ReplicaName)
	}
}

func removeAnnotation(object *unstructured.Unstructured, key string) {
	annotations := object.GetAnnotations()
	delete(annotations, key)
	if len(annotations) == 0 {
		annotations = nil
	}
	object.SetAnnotations(annotations)
}

func hashTree(sum io.Writer, p *project.Project, root string) error {
	if err := p.Check(root); err != nil {
		return err
	}
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return err
	}
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err := cmp.Or(p.Check(path), err); err != nil {
			return err
		}
		target, _ := os.Readlink(path) // Only a symlink has a target.
		_, _ = fmt.Fprintf(sum, "%q %v %q\n", strings.TrimPrefix(path, root), entry.Type(), target)
		if !entry.Type().IsRegular() {
			return nil
		}
		return hashFile(sum, path)
	})
}

func hashFile(sum io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintln(sum, info.Size(), info.Mode()&0o100)
	_, err = io.Copy(sum, file)
	return err
}
