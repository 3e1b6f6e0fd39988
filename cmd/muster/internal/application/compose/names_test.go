package compose_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

const database = "services: {db: {image: runs, environment: {PASSWORD: summer}, volumes: [data:/data]}}\nvolumes: {data: {}}"

// stack is one of several projects in the cluster's namespace.
type stack struct {
	*cluster
	name string
}

func (c *cluster) stack(name string) *stack { return &stack{c, name} }

func (s *stack) client() *compose.Client {
	client := s.cluster.client()
	client.Project = s.name
	return client
}

// overtake deploys a stack just before the server handles the next server-side apply of a type.
func (s *stack) overtake(text, typ string) {
	var overtaken atomic.Bool
	s.fake.Fail(func(_ string, request any) error {
		tx, _ := request.(*apiv1.TransactRequest)
		applies := slices.ContainsFunc(tx.GetOperations(), func(op *apiv1.Operation) bool {
			return op.GetPatch().GetType() == apiv1.PatchType_PATCH_TYPE_APPLY && strings.HasSuffix(op.GetPatch().GetKey().GetType(), typ)
		})
		if applies && !tx.GetDryRun() && !overtaken.Swap(true) {
			return s.up(text)
		}
		return nil
	})
}

func (s *stack) load(text string) *compose.File {
	s.Helper()
	p, err := project.Load(s.Context(), project.Options{Name: s.name, Files: []string{s.write("compose.yaml", text)}})
	s.must(err)
	return &compose.File{Project: p.Project, Translate: func(o translate.Options) (*translate.Plan, error) { return translate.Translate(p, o) }}
}

func (s *stack) up(text string) error {
	s.Helper()
	return errorOf(s.client().Up(s.Context(), *s.load(text), compose.UpOptions{Wait: true}))
}

func (s *stack) down(text string, volumes bool) {
	s.Helper()
	options := compose.DownOptions{Volumes: volumes, Confirm: func(compose.DownPlan) error { return nil }}
	s.must(s.client().Down(s.Context(), s.load(text), options))
}

// owned returns PROJECT:NAME for the objects of a type.
func owned[T sdk.Object](c *cluster) (out []string) {
	for _, o := range list[T](c.Context(), c) {
		out = append(out, o.GetLabels()[translate.LabelProject]+":"+o.GetName())
	}
	slices.Sort(out)
	return out
}

// mountedClaims returns DEPLOYMENT:PVC for each mounted PVC.
func (c *cluster) mountedClaims() (out []string) {
	for _, d := range list[*appsv1.Deployment](c.Context(), c) {
		for _, v := range d.Spec.Template.Spec.Volumes {
			if v.PersistentVolumeClaim != nil {
				out = append(out, d.Name+":"+v.PersistentVolumeClaim.ClaimName)
			}
		}
	}
	return out
}

func TestProjectsOfOneNamespaceKeepSeparateObjects(t *testing.T) {
	simulate(t, func(c *cluster) {
		wiki := c.stack("wiki")
		photos := c.stack("photos")
		c.must(wiki.up(database))
		c.must(photos.up(database))
		c.fails(errors.New(c.output.String()), "volume data belongs to project wiki, so this project gets the new volume photos--data")
		c.expect("+db +db")
		c.equal(c.mountedClaims(), "db:data photos--db:photos--data")
		c.equal(owned[*corev1.Service](c), "photos:photos--db wiki:db")
		c.equal(owned[*networkingv1.NetworkPolicy](c), "photos:photos--db wiki:db")
		c.must(wiki.up(database))
		c.must(photos.up(database))
		c.expect("")

		// The names stay when the plain names become free, and the volume outlasts the services.
		wiki.down(database, true)
		c.must(photos.up(database))
		c.expect("-db")
		photos.down(database, false)
		c.must(photos.up(database))
		c.equal(c.mountedClaims(), "db:photos--data")
		c.must(wiki.up(database))
		c.equal(c.mountedClaims(), "db:photos--data wiki--db:data")
		photos.down(database, true)
		c.equal(owned[*corev1.PersistentVolumeClaim](c), "wiki:data")
	})
}

func TestOnlyCustomNamesShareVolumes(t *testing.T) {
	const media = "services: {app: {image: runs, volumes: [files:/data]}}\nvolumes: {files: {name: media}}"
	simulate(t, func(c *cluster) {
		c.must(c.stack("wiki").up(media))
		c.must(c.stack("photos").up(media))
		c.equal(c.mountedClaims(), "app:media photos--app:media")
		c.stack("photos").down(media, true)
		c.equal(owned[*corev1.PersistentVolumeClaim](c), "wiki:media")

		c.must(c.stack("blog").up(database))
		custom := strings.Replace(media, "media", "data", 1)
		c.fails(c.stack("photos").up(custom), "volume data belongs to project blog", "external: true")
		c.must(c.stack("photos").up(strings.Replace(media, "media", "data, external: true", 1)))
		c.equal(c.mountedClaims(), "app:media db:data photos--app:data")
	})
}

func TestAccidentallySharedVolumeIsReported(t *testing.T) {
	simulate(t, func(c *cluster) {
		wiki := c.stack("wiki")
		c.must(wiki.up(database))
		claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
		claim.Labels[translate.LabelProject] = "photos"
		_, err := sdk.Update(c.Context(), c.api, claim)
		c.must(err)
		c.fails(wiki.up(database), "nothing was changed", "volume data belongs to project photos, but project wiki mounts it too")
		c.equal(c.mountedClaims(), "db:data")
		c.equal(owned[*corev1.PersistentVolumeClaim](c), "photos:data")
	})
}

func TestLoserOfANamePlansAgain(t *testing.T) {
	const onHost = "services: {db: {image: runs, network_mode: host}}" // It has no Service that would reserve the name.
	for _, test := range []struct{ file, write, claims string }{
		{database, "PersistentVolumeClaim", "photos:photos--data wiki:data"},
		{onHost, "apps.v1.Deployment", ""},
	} {
		simulate(t, func(c *cluster) {
			c.stack("wiki").overtake(test.file, test.write)
			c.must(c.stack("photos").up(test.file))
			c.equal(owned[*appsv1.Deployment](c), "photos:photos--db wiki:db")
			c.equal(owned[*corev1.PersistentVolumeClaim](c), test.claims)
			store, err := revision.Open(c.Context(), c.api, c.stack("photos").client().ID())
			c.must(err)
			var outcomes []string
			for _, r := range store.Record().Revisions {
				outcomes = append(outcomes, string(r.Outcome))
			}
			c.equal(outcomes, "Succeeded")
			c.expect("+db +db")
		})
	}
}

func TestEqualDeploymentsBothSucceed(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.stack("wiki").overtake(database, "Service")
		c.must(c.stack("wiki").up(database))
		c.expect("+db")
	})
}
