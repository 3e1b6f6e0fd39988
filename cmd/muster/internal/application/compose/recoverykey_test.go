package compose_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey/recoverykeytest"
)

func TestRecoveryKeyIsNotMounted(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.writeRows("rows")
		c.write("state/db/notes", recoverykeytest.File)
		for _, file := range []string{
			`services: {db: {image: runs, volumes: ["./state/db/notes:/notes:ro"]}}`,
			`services: {db: {image: runs, volumes: ["./state/db/notes:/notes"]}}`,
			`{services: {db: {image: runs, secrets: [key]}}, secrets: {key: {file: state/db/notes}}}`,
		} {
			c.fails(c.up(file, options{}), "recovery key", "mv -n")
		}
		c.must(c.up(strings.Replace(withDirectory, "/data", "/data:ro", 1), options{}))
		c.says("notes has a cluster's recovery key", true)
		var stored []string
		for _, secret := range list[*corev1.Secret](c.Context(), c) {
			for _, value := range secret.Data {
				stored = append(stored, string(value))
			}
		}
		if all := strings.Join(stored, " "); strings.Contains(all, "AGE-") || !strings.Contains(all, "rows") {
			t.Errorf("the Secrets have %q", all)
		}
	})
}

func TestRecoveryKeyIsNotInTheImageOfADirectory(t *testing.T) {
	simulate(t, func(c *cluster) {
		s := newSite(c)
		s.build("1")
		c.must(s.deploy(options{}))
		c.write("state/db/notes", recoverykeytest.File)
		c.must(s.deploy(options{}))
		c.says("notes has a cluster's recovery key", true)
		s.stores(1)
	})
}
