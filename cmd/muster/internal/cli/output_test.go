package cli_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestOutputAsJSONAndYAML(t *testing.T) {
	file := filepath.Join("..", "..", "..", "..", "integration", "e2e", "released", "testdata", "1", "backup.snap")
	type summary struct {
		Revision  uint64 `json:"revision"`
		Resources []struct {
			Name    string `json:"name"`
			Objects int    `json:"objects"`
		} `json:"resources"`
	}
	for format, parse := range map[string]func([]byte, any) error{
		"json": json.Unmarshal,
		"yaml": func(b []byte, into any) error { return yaml.Unmarshal(b, into) },
	} {
		code, out, complaint := run("backup", "inspect", "-o", format, file)
		var got summary
		if err := parse([]byte(out), &got); code != 0 || err != nil || got.Revision == 0 || len(got.Resources) < 10 || got.Resources[0].Objects == 0 {
			t.Errorf("-o %s: exit %d, %v, %s\n%s", format, code, err, complaint, out)
		}
	}
	if code, out, _ := run("backup", "inspect", file); code != 0 || !strings.Contains(out, "RESOURCE") {
		t.Errorf("without -o: exit %d\n%s", code, out)
	}
}
