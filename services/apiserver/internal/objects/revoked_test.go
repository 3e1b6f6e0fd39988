package objects_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func TestRevocationOvertakesRegistration(t *testing.T) {
	for name, recorded := range map[string]bool{"joined with a token": true, "without a record": false} {
		t.Run(name, func(t *testing.T) {
			s, replica := objectstest.New(t)
			supersede := func(revoked bool) {
				record, err := enrollment.Get(replica.Store().View(), enrollment.NodesTable, "n1")
				if err != nil {
					t.Fatal(err)
				}
				record.Supersede()
				record.Revoked = revoked
				if err := record.Save(t.Context(), replica); err != nil {
					t.Fatal(err)
				}
			}
			register := func() error {
				node := &corev1.Node{Name: "n1"}
				_, err := s.Create(objectstest.As(pki.NodeIdentity("n1")), target(t, s, "node", ""), node, false)
				return err
			}
			if recorded {
				supersede(false)
			}

			replica.BeforeApply = func() { supersede(true) }
			err := register()
			if !apierrors.IsUnauthorized(err) || enrollment.NodeExists(replica.Store().View(), "n1") {
				t.Fatalf("the revoked node has registered: %v", err)
			}

			// The server has not yet seen that the node has rejoined.
			replica.BeforeRead = func() { supersede(false) }
			if err := register(); err != nil {
				t.Errorf("after the rejoin: %v", err)
			}
		})
	}
}
