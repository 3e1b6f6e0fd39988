package compose_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/localnode"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// site is a project with a large read-only directory, and the registry of its cluster.
type site struct {
	*cluster
	images map[string]bool
	denial error
}

func newSite(c *cluster) *site { return &site{cluster: c, images: map[string]bool{}} }

func (s *site) CheckPush(context.Context, string) error { return s.denial }

func (s *site) Has(_ context.Context, _, digest string) (bool, error) {
	return s.images[digest], s.denial
}

func (s *site) Push(_ context.Context, packed image.Untagged, _ string, _ *image.Progress) error {
	s.images[packed.Digest] = true
	return nil
}

func (s *site) Remove(_ context.Context, _, digest string, _ []string) error {
	delete(s.images, digest)
	return nil
}

func (s *site) build(version string) { s.writeRows(version + strings.Repeat(" ", 1<<20)) }

func (s *site) deploy(o options) error {
	client := s.client()
	client.Registry = s
	return errorOf(client.Up(s.Context(), *s.load(strings.Replace(withDirectory, "/data", "/data:ro", 1)), o))
}

func (s *site) stores(want int) {
	s.Helper()
	if len(s.images) != want {
		s.Errorf("the registry has %d images, want %d", len(s.images), want)
	}
}

func (c *cluster) firstVolume() corev1.Volume {
	return list[*appsv1.Deployment](c.Context(), c)[0].Spec.Template.Spec.Volumes[0]
}

func TestLargeDirectoryFollows(t *testing.T) {
	simulate(t, func(c *cluster) {
		s := newSite(c)
		s.build("1")
		c.must(s.deploy(options{DryRun: true}))
		c.says("Would upload ./state/db", true)
		s.stores(0)
		c.must(s.deploy(options{}))
		c.expect("+db")

		clear(s.images) // The cluster was restored without its registry.
		c.must(s.deploy(options{}))
		c.must(os.Chtimes(filepath.Join(c.dir, "state/db/base/rows"), time.Now(), time.Now()))
		c.must(s.deploy(options{}))
		c.expect("")
		s.stores(1)

		s.denial = image.ErrDenied
		c.must(s.deploy(options{}))
		s.build("2")
		c.fails(s.deploy(options{}), "nothing was changed", "create pods in namespace shop")
		s.denial = nil
		c.must(s.deploy(options{}))
		c.expect("+db -db")
		s.stores(2)

		client := c.client()
		client.Registry = s
		c.must(client.Down(c.Context(), nil, compose.DownOptions{Volumes: true, Confirm: func(compose.DownPlan) error { return nil }}))
		s.stores(0)
		c.equal(names[*corev1.Secret](c), "")
	})
}

func TestLargeDirectoryKeepsItsPVCUntilItChanges(t *testing.T) {
	simulate(t, func(c *cluster) {
		s := newSite(c)
		c.must(c.up(withDirectory, options{}))
		claim := c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
		s.build("1")
		data.NoteImport(c.Context(), c.api, namespace, claim, filepath.Join(c.dir, "state/db"))
		c.must(s.deploy(options{}))
		c.must(s.deploy(options{ForceRecreate: true, DryRun: true}))
		c.says("Would upload", true)
		s.stores(0)
		s.build("22")
		s.denial = image.ErrDenied
		c.must(s.deploy(options{}))
		c.says("cannot follow your changes", true)
		c.equal([]string{c.firstVolume().Name}, claim)

		s.denial = nil
		c.must(s.deploy(options{}))
		c.says("kubectl delete pvc "+claim, true)
		if c.firstVolume().Image == nil {
			c.Error("the changed directory has no image")
		}
		c.equal(names[*corev1.PersistentVolumeClaim](c), claim)
	})
}

func TestDirectoriesInPlace(t *testing.T) {
	simulate(t, func(c *cluster) {
		node := &corev1.Node{}
		node.Name = "n1"
		node, err := sdk.Create(c.Context(), c.api, node)
		c.must(err)
		inPlace := options{Directories: data.InPlaceDirectories}
		c.fails(c.up(withDirectory, inPlace), "this machine is not a node")
		node.Status.NodeInfo.BootID = localnode.This().BootID
		_, err = sdk.UpdateStatus(c.Context(), c.api, node)
		c.must(err)

		c.must(c.up(withDirectory, options{}))
		claim := c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
		c.fails(c.up(withDirectory, inPlace), "nothing was changed", "muster volume export "+claim)
		c.down(nil, compose.DownOptions{})
		c.must(sdk.Delete[*corev1.PersistentVolumeClaim](c.Context(), c.api, namespace, claim, sdk.DeleteOptions{}))
		c.must(c.up(withDirectory, inPlace))
		c.down(nil, compose.DownOptions{Volumes: true})
		c.must(c.up(withDirectory, options{}))
		_, err = os.Stat(c.firstVolume().HostPath.Path)
		c.must(err)

		copies := options{Directories: data.CopyDirectories}
		c.fails(c.up(withDirectory, copies), "service db can write to ./state/db")
		original := c.dir
		c.dir = c.TempDir()
		c.fails(c.up(withDirectory, inPlace), original)
		c.down(nil, compose.DownOptions{})
		c.fails(c.up(withDirectory, options{}), original)
		c.must(c.up(withDirectory, copies))
		c.says(original, true)
		c.equal(names[*corev1.PersistentVolumeClaim](c), claim)
	})
}

func TestRenewReplacesOnlyOwnAnonymousVolumes(t *testing.T) {
	const file = `
volumes: {named: }
services:
  db: {image: database, volumes: ["named:/named"]}
  web: {image: runs, volumes: [/cache], volumes_from: [db]}`
	simulate(t, func(c *cluster) {
		renew := func(services ...string) (renewed []string) {
			before := list[*corev1.PersistentVolumeClaim](c.Context(), c)
			c.must(c.up(file, options{RenewAnonymous: true, Services: services}))
			for i, claim := range list[*corev1.PersistentVolumeClaim](c.Context(), c) {
				if claim.UID != before[i].UID {
					renewed = append(renewed, strings.Split(claim.Name, "-")[0])
				}
			}
			return renewed
		}
		c.must(c.up(file, options{}))
		c.expect("+db +web")
		c.fails(c.up(file, options{RenewAnonymous: true, Services: []string{"db"}}), "nothing was changed", "cannot be renewed")
		c.equal(renew("web"), "web")
		c.expect("-web +web")
		c.equal(renew(), "db web")
		disablePruning[*corev1.PersistentVolumeClaim](list[*corev1.PersistentVolumeClaim](c.Context(), c)[0].Name)(c)
		c.fails(c.up(file, options{RenewAnonymous: true}), "nothing was changed", "exempts it from pruning")
	})
}

func TestWritableHostPathNeedsNoWarning(t *testing.T) {
	simulate(t, func(c *cluster) {
		_, err := sdk.Create(c.Context(), c.api, &corev1.Node{Name: "n1"})
		c.must(err)
		c.must(c.up("services: {db: {image: runs, volumes: ['/srv/data:/data']}}", options{}))
		c.says("/srv/data", false)
	})
}

// An optional standby exists without a request, so it is no reason to reject the deployment of a user who cannot remove it.
func TestEditorCannotDeclineAStandby(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = withDirectory + "\nx-muster: {standby: false}"
		const warning = "keeps its standby, because you may not patch PersistentVolumes"
		c.fake.Fail(func(_ string, request any) error {
			patch, _ := request.(*apiv1.PatchRequest)
			if patch.GetKey().GetType() != sdk.TypeNameOf[*corev1.PersistentVolume]() {
				return nil
			}
			return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("persistentvolumes"), "", errors.New("no permission")))
		})
		c.fails(c.up(strings.Replace(file, "false", "true", 1), options{}), "x-muster.standby needs permission")
		c.must(c.up(file, options{}))
		c.says(warning, false)

		claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
		copied := corev1.PersistentVolumeClaimCondition{Type: localvolume.ConditionStandby, Status: corev1.ConditionTrue, LastProbeTime: metav1.Now()}
		claim.Status.Conditions = append(claim.Status.Conditions, copied)
		_, err := sdk.UpdateStatus(c.Context(), c.api, claim)
		c.must(err)
		c.must(c.up(file, options{}))
		c.says(warning, true)
	})
}

func TestStandbyIsRequested(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = withDirectory + "\nx-muster: {standby: true, standby_interval: 10s}"
		c.fails(c.up(strings.Replace(file, "10s", "1s", 1), options{}), "standby_interval must be")
		c.must(c.up(file, options{}))
		c.says("has no standby yet", true)
		var pv *corev1.PersistentVolume
		c.bindClaim(func(claim *corev1.PersistentVolumeClaim) {
			pv = volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "n1")
			claim.Spec.VolumeName = pv.Name
		})
		_, err := sdk.Create(c.Context(), c.api, pv)
		c.must(err)
		for _, value := range []string{"true", "false"} {
			c.must(c.up(strings.Replace(file, "true", value, 1), options{}))
			pv, err = sdk.Get[*corev1.PersistentVolume](c.Context(), c.api, "", pv.Name)
			c.must(err)
			c.equal([]string{pv.Annotations[localvolume.AnnotationStandby], pv.Annotations[localvolume.AnnotationInterval]}, value+" 10s")
		}
		c.expect("+db")
	})
}
