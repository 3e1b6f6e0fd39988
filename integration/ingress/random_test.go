package ingress_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/offline"
)

// Whatever the annotations and paths of the scenes are mangled into, the translation passes on
// nothing that the proxy refuses: of that no Ingress's author would hear.
func TestProxyTakesAllThatIsTranslated(t *testing.T) {
	var notes [][]string
	for _, s := range scenes() {
		notes = append(notes, regexp.MustCompile(`~([a-z-]+): (?:'([^']*)'|([^,}]*))`).FindAllStringSubmatch(strings.Join(s.manifests, "\n"), -1)...)
	}
	random := randtest.New(t)
	mangled := func(text string) string {
		odd := []string{"", "", "", "\r\n", "\x00", "$", "$1", "\"", ";", " ", "(", "\\Q", "%", "..", "é", ":", "*", "-", "_", "99999999999999999999"}
		i := random.IntN(len(text) + 1)
		return text[:i] + odd[random.IntN(len(odd))] + text[i:]
	}
	w := newWorld(t)
	for round := range 1000 {
		w.cluster = offline.New()
		w.add(users, "default")
		w.add(object("Service", "web", "spec: {ports: [{port: 80}]}"), "default")
		given, from := map[string]string{}, random.IntN(len(notes))
		for _, note := range notes[from:min(from+6, len(notes))] {
			given[annotations.Prefix+note[1]] = mangled(note[2] + note[3])
		}
		manifest := fmt.Sprintf(`{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "a", "annotations": %s}, "spec": {"rules": [{"host": "a.test",
			"http": {"paths": [{"path": %s, "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]}}`, must(json.Marshal(given)), must(json.Marshal("/"+mangled("a(.*)"))))
		must(w.cluster.Add([]byte(manifest), "default"))
		pieces, _ := w.cluster.Translate()
		if err := w.rig.SetShard("a", pieces["a.test"]); err != nil {
			t.Errorf("round %d: %v\n%s", round, err, manifest)
		}
	}
}
