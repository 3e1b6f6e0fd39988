// Command bundle compresses the CRDs of a module, in the version that go.mod requires, into the file in its argument.
package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const credit = `# %s
# Copyright The Kubernetes Authors. Licensed under the Apache License, Version 2.0:
# http://www.apache.org/licenses/LICENSE-2.0
`

// sources has the origin of each output file.
var sources = map[string]struct{ module, pattern, description string }{
	"standard.yaml.gz": {"sigs.k8s.io/gateway-api", "config/crd/standard/*.yaml",
		"The definitions of Gateway API's standard channel, from sigs.k8s.io/gateway-api."},
	"crds.yaml.gz": {"github.com/kubernetes-csi/external-snapshotter/client/v8", "config/crd/snapshot.storage.k8s.io_*.yaml",
		"The CRDs of the VolumeSnapshot API, from github.com/kubernetes-csi/external-snapshotter."},
}

func main() {
	if err := write(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func write(name string) error {
	source := sources[name]
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", source.module).Output()
	if err != nil {
		return fmt.Errorf("find the module: %w", err)
	}
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), source.pattern))
	if err != nil || len(files) == 0 {
		return errors.Join(fmt.Errorf("the module has no CRDs in %s", source.pattern), err)
	}
	all := fmt.Appendf(nil, credit, source.description)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		// Skip Gateway API's admission policy, which would restrict later CRD installations.
		if !bytes.Contains(text, []byte("\nkind: CustomResourceDefinition\n")) {
			continue
		}
		if !bytes.HasPrefix(text, []byte("---\n")) {
			all = append(all, "---\n"...)
		}
		all = append(all, text...)
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(all); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(name, out.Bytes(), 0o644)
}
