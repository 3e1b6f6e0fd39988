package imageregistry_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
)

var base = []byte("a layer that all builds share")

// routine is longer than the time between two collections.
const routine = 11 * time.Minute

func TestARemovedTagFreesAllItsVersions(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		other := c.push(app, "v2", newImage(base))
		for range 6 {
			c.push(app, "v1", newImage(base))
		}
		synctest.Wait()
		c.stop(2)
		c.untag(app, "v1")
		time.Sleep(soon)
		c.hasOnly(other)
		c.start(2)
		time.Sleep(soon)
		c.hasOnly(other)
	})
}

func TestGracePeriods(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		moved, tagged := c.push(app, "v1", newImage()), c.push(app, "v1", newImage())
		build := newImage()
		c.push(builds, build.id(), build)
		byDigest := c.push(app, "", newImage())
		named := c.push(builds, "v1", newImage())
		time.Sleep(55 * time.Minute)
		c.hasOnly(moved, tagged, build, byDigest, named)
		time.Sleep(5 * time.Hour)
		c.hasOnly(tagged, build, byDigest, named)
		time.Sleep(6 * day)
		c.prune("")
		c.hasOnly(tagged, byDigest, named)
		c.store("pods", "a", byDigest.in(app)) // The period begins again.
		time.Sleep(routine)
		c.store("pods", "a", "")
		time.Sleep(6 * day)
		c.hasOnly(tagged, byDigest, named)
		time.Sleep(day + 2*routine)
		c.hasOnly(tagged, named)
	})
}

func compress(text string) []byte {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return compressed.Bytes()
}

func secretOf(kind corev1.SecretType, text string) string {
	value := compress(strings.Repeat(text, 100))
	if kind == "helm.sh/release.v1" {
		value = base64.StdEncoding.AppendEncode(nil, value)
	}
	encoded, _ := (&corev1.Secret{Type: kind, Data: map[string][]byte{"1": value}}).Marshal()
	return string(encoded)
}

func TestWhatKeepsAnImage(t *testing.T) {
	byDigest := func(i content) string { return i.in(builds) + "2b" } // Protobuf follows.
	for name, test := range map[string]struct {
		resource string
		value    func(content) string
		keeps    bool
	}{
		"template":      {"cronjobs.batch", byDigest, true},
		"custom":        {"clusters.example.com", byDigest, true},
		"generated tag": {"pods", func(i content) string { return builds + ":" + i.id() }, true},
		"revision":      {"secrets", func(i content) string { return secretOf("muster.io/application-revisions", i.in(builds)) }, true},
		"Helm":          {"secrets", func(i content) string { return secretOf("helm.sh/release.v1", i.in(builds)) }, true},
		"backup":        {"_backups", byDigest, true},
		"node":          {"nodes", byDigest, false},
		"event":         {"events", byDigest, false},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, func(c *cluster) {
				image := newImage(base)
				c.push(builds, image.id(), image)
				c.store(test.resource, "a", test.value(image))
				c.prune("all=true")
				if test.keeps {
					c.hasOnly(image)
					c.store(test.resource, "a", "")
					c.prune("all=true")
				}
				c.hasOnly()
				c.want(http.StatusNotFound, 0, http.MethodGet, builds+"/tags/list", nil)
			})
		})
	}
}

func TestAReferenceThatPrecedesThePushKeepsTheImage(t *testing.T) {
	for name, refer := range map[string]func(*cluster, string){
		"revision": func(c *cluster, image string) {
			c.store("secrets", "a", secretOf("muster.io/application-revisions", image))
		},
		"Helm": func(c *cluster, image string) { c.store("secrets", "a", secretOf("helm.sh/release.v1", image)) },
		"history": func(c *cluster, image string) {
			c.store("deployments.apps", "web", image)
			c.store("deployments.apps", "web", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, func(c *cluster) {
				other := c.push(app, "v1", newImage())
				late := newImage()
				refer(c, late.in(app))
				c.prune("all=true")
				c.push(app, "", late)
				c.prune("all=true")
				c.hasOnly(other, late)
			})
		})
	}
}

func TestAnImageThatIsPushedDuringASearchStays(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		late := newImage()
		c.store("secrets", "a", secretOf("helm.sh/release.v1", late.in(app)))
		c.push(app, "", newImage())
		c.replica.before.Store(new(func() { c.push(app, "", late) }))
		c.prune("all=true")
		c.hasOnly(late)
		c.prune("all=true")
		c.hasOnly(late)
	})
}

func TestEveryRevisionIsSearchedToItsEnd(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		image := c.push(app, "", newImage())
		data := map[string][]byte{"10": compress(strings.Repeat("x", 4<<20) + image.in(app))}
		for number := range 10 {
			data[fmt.Sprint(number)] = compress("{}")
		}
		encoded, err := (&corev1.Secret{Type: "muster.io/application-revisions", Data: data}).Marshal()
		c.must(err)
		c.store("secrets", "a", string(encoded))
		c.prune("all=true")
		c.hasOnly(image)
	})
}

func TestACollectionKeepsNoForeignDigests(t *testing.T) {
	var digests []byte
	for i := range 2000 {
		digests = fmt.Appendf(digests, ":%064x", i)
	}
	inCluster(t, 1, func(c *cluster) {
		image := c.push(app, "", newImage())
		plain := string(digests) + image.in(app)
		secret := secretOf("muster.io/application-revisions", plain) // It expands to 13 MB.
		for i := range 4 {
			c.store("secrets", fmt.Sprint(i), secret)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.prune("all=true")
		runtime.ReadMemStats(&after)
		c.hasOnly(image)
		allocated := after.TotalAlloc - before.TotalAlloc
		c.Logf("the collection allocated %d KiB for %d KiB of Secrets", allocated>>10, 4*len(secret)>>10)
		if allocated > 8<<20 {
			c.Error("the collection allocated more than 8 MiB")
		}
	})
}

func TestADeletedWorkloadKeepsItsImageWhileItCanBeUndone(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		image := c.push(app, "v1", newImage())
		c.store("deployments.apps", "web", image.in(app))
		c.store("deployments.apps", "web", "")
		c.untag(app, "v1")
		time.Sleep(13 * day)
		c.prune("all=true")
		c.hasOnly(image)
		time.Sleep(day + routine)
		c.hasOnly()
	})
}

func TestAnErasedHistoryKeepsNoImage(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		erased, kept := c.push(app, "v1", newImage()), c.push(app, "v2", newImage())
		for name, image := range map[string]content{"v1": erased, "v2": kept} {
			c.store("deployments.apps", name, image.in(app))
			c.store("deployments.apps", name, "")
			c.untag(app, name)
		}
		c.prune("all=true")
		c.hasOnly(erased, kept)
		c.mu.Lock()
		c.records = slices.DeleteFunc(c.records, func(r *historyv1.Record) bool { return r.GetName() == "v1" })
		c.records = append(c.records, &historyv1.Record{Revision: c.replica.Store().Revision() + 1, Action: historyv1.Action_ACTION_FORGET})
		c.mu.Unlock()
		c.store("configmaps", "tombstone", "stored")
		c.prune("all=true")
		c.hasOnly(kept)
	})
}

func TestIndexesAndReferrersFollowTheirImages(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		shared := c.push(app, "", newImage())
		own := c.push(app, "", newImage())
		c.push(app, "v1", newIndex(shared, c.push(app, "", newImage())))
		index := c.push(app, "v1", newIndex(shared, own, newImage()))
		signature := c.push(app, "", newReferrer(&own.Descriptor))
		synctest.Wait()
		c.prune("")
		c.hasOnly(shared, own, index, signature)
		c.store("pods", "a", own.in(app))
		c.untag(app, "v1")
		time.Sleep(soon)
		c.hasOnly(shared, own, index, signature)
		c.store("pods", "a", "")
		time.Sleep(routine)
		c.hasOnly()
	})
}

func TestAPushKeepsWhatItHasFound(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		mounted := []byte("mounted")
		part := c.push(app, "", newImage())
		c.push(app, "old", newIndex(part, c.push(app, "", newImage(base, mounted))))
		synctest.Wait()
		next := newImage(base, mounted)
		c.want(http.StatusOK, 1, http.MethodHead, app+"/blobs/"+digest.FromBytes(base).String(), nil)
		c.want(http.StatusCreated, 2, http.MethodPost, app+"/blobs/uploads/?mount="+digest.FromBytes(mounted).String(), nil)
		c.want(http.StatusOK, 1, http.MethodHead, app+"/manifests/"+part.Digest.String(), nil)
		c.upload(0, app, content{blobs: next.blobs[2:]})
		c.untag(app, "old")
		c.stop(0)
		c.start(0)
		time.Sleep(5 * time.Hour)
		c.prune("")
		c.put(0, app, "", next)
		index := c.push(app, "new", newIndex(part, next))
		time.Sleep(soon)
		c.hasOnly(part, next, index)
		c.untag(app, "new")
		time.Sleep(soon)
		c.hasOnly()
	})
}

func TestAnIncompletePushIsRejected(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		abandoned := newImage(base)
		c.upload(0, app, abandoned)
		time.Sleep(6*time.Hour + routine)
		c.hasOnly()
		c.stop(1) // It might have the blobs.
		c.want(http.StatusNotFound, 0, http.MethodPut, app+"/manifests/v1", abandoned.manifest)
		part := c.push(app, "", newImage())
		c.prune("all=true")
		c.want(http.StatusNotFound, 0, http.MethodPut, app+"/manifests/v1", newIndex(part).manifest)
		c.push(app, "v1", newIndex(c.push(app, "", part)))
	})
}

func TestARemovalLosesToAConcurrentUse(t *testing.T) {
	for name, use := range map[string]func(*cluster, content){
		"push": func(c *cluster, i content) { c.push(builds, "stable", i) },
		"reuse": func(c *cluster, i content) {
			c.want(http.StatusOK, 0, http.MethodGet, builds+"/manifests/"+i.id(), nil, "Muster-Reuse")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, func(c *cluster) {
				var all []content
				for range 11 {
					image := newImage(base)
					all = append(all, c.push(builds, image.id(), image))
				}
				c.replica.before.Store(new(func() { use(c, all[0]) }))
				c.prune("")
				c.has(all[0])
				c.want(http.StatusOK, 0, http.MethodGet, builds+"/manifests/"+all[0].id(), nil)
			})
		})
	}
}

func TestASweepDuringAPush(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		image := c.push(app, "v1", newImage(base))
		c.untag(app, "v1")
		c.replica.before.Store(new(func() { c.prune("all=true") }))
		c.put(0, app, "v2", image) // A client that copies a tag uploads no blob.
		c.prune("all=true")
		c.hasOnly(image)
	})
}

func TestNothingIsSweptWhileAManifestIsOutOfReach(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		image := c.push(app, "v1", newImage(base))
		synctest.Wait()
		c.stop(1)
		c.must(os.Remove(c.dirs[0] + "/manifests/sha256/" + image.Digest.Encoded()))
		c.want(http.StatusServiceUnavailable, 0, http.MethodDelete, "_unused", nil)
		time.Sleep(routine)
		c.want(http.StatusOK, 0, http.MethodGet, app+"/blobs/"+digest.FromBytes(base).String(), nil)
		c.start(1)
		time.Sleep(routine)
		c.hasOnly(image)
	})
}

func TestTheBinaryOfAnUpgradeStaysWhileItIsOrdered(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		c.floor = math.MaxInt64
		path := "muster.invalid/upgrade/blobs/"
		c.upload(0, "muster.invalid/upgrade", content{blobs: [][]byte{base}})
		c.store("configmaps", "order", fmt.Sprintf(`{"sha256":%q}`, digest.FromBytes(base).Encoded()))
		time.Sleep(day)
		c.want(http.StatusOK, 0, http.MethodGet, path+digest.FromBytes(base).String(), nil)
		c.store("configmaps", "order", "")
		time.Sleep(routine)
		c.hasOnly()
	})
}

func TestAShortDiskRejectsPushesAndCollects(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		c.push(app, "v1", newImage())
		current := c.push(app, "v1", newImage())
		time.Sleep(soon)
		c.mu.Lock()
		c.floor = math.MaxInt64
		c.mu.Unlock()
		time.Sleep(time.Minute)
		c.hasOnly(current)
		text := c.want(http.StatusInsufficientStorage, 0, http.MethodPost, app+"/blobs/uploads/?digest="+digest.FromBytes(base).String(), base)
		if !strings.Contains(text, "muster image prune") {
			c.Errorf("the error lacks the remedy: %s", text)
		}
		c.want(http.StatusInsufficientStorage, 0, http.MethodPost, app+"/blobs/uploads/", nil)
	})
}

func TestADryRunAndABackupKeepTheFiles(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		image := c.push(app, "v1", newImage())
		c.untag(app, "v1")
		if text := c.prune("dryRun=true"); !strings.Contains(text, `"`+app+`":1`) || !strings.Contains(text, `"size":0`) {
			c.Errorf("dry run: %s", text)
		}
		if code, _ := c.do(node, 0, http.MethodDelete, "_unused?dryRun=true", nil); code != http.StatusForbidden {
			c.Errorf("a node's prune: %d", code)
		}
		release := c.server(0).Hold()
		time.Sleep(routine)
		c.hasOnly(image)
		release()
		time.Sleep(soon)
		c.hasOnly()
	})
}

func TestARestoreBringsImagesBackAndMovesNoTag(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		part := c.push(builds, "", newImage(base))
		index := newIndex(part, newImage())
		c.push(builds, index.id(), index)
		removed := c.push(app, "latest", newImage())
		c.push(app, "moved", newImage())
		c.push(app, "unused", newImage())
		saved, dir := imageregistry.CatalogOf(c.replica.store.View()), c.TempDir()
		c.must(os.CopyFS(dir, os.DirFS(c.dirs[0])))
		current := c.push(app, "moved", newImage())
		c.untag(app, "latest")
		c.untag(app, "unused")
		synctest.Wait()
		c.prune("all=true")
		c.hasOnly(current)
		containers := []any{map[string]any{"image": "app"}, map[string]any{"image": "app:moved"}, map[string]any{"image": index.in(builds)}}
		lacking, err := c.server(1).Lacking(c.Context(), saved, []map[string]any{{"containers": containers}})
		c.must(err)
		c.must(c.server(1).Restore(c.Context(), lacking, snapshot{os.DirFS(dir)}))
		time.Sleep(day)
		c.hasOnly(current, part, index, removed)
		c.want(http.StatusOK, 0, http.MethodGet, app+"/manifests/latest", nil)
		if err := c.server(1).Restore(c.Context(), lacking, snapshot{os.DirFS(c.TempDir())}); err == nil {
			c.Error("an empty backup was restored")
		}
	})
}

// Three projects build, while a load balancer spreads their requests, and administrators prune.
func TestManyBuildsBesideCollections(t *testing.T) {
	seed := randtest.Seed(t)
	inCluster(t, 3, func(c *cluster) {
		var projects sync.WaitGroup
		revisions := make([][]content, 3)
		for project := range revisions {
			random := rand.New(rand.NewPCG(seed, uint64(project)))
			name := fmt.Sprint(builds, project)
			projects.Go(func() {
				for build := range 30 {
					image := newImage(base, fmt.Append(nil, "dependencies ", random.IntN(20)))
					c.upload(random.IntN(3), name, image)
					time.Sleep(time.Duration(random.IntN(3)) * time.Second)
					c.want(http.StatusOK, random.IntN(3), http.MethodDelete, "_unused", nil)
					c.put(random.IntN(3), name, image.id(), image)
					time.Sleep(time.Duration(random.IntN(3)) * time.Second)
					c.store("replicasets.apps", fmt.Sprint(project, "-", build%12), image.in(name))
					revisions[project] = append(revisions[project], image)
				}
			})
		}
		projects.Wait()
		time.Sleep(routine)
		var deployable []content
		for _, all := range revisions {
			deployable = append(deployable, all[len(all)-12:]...)
		}
		c.hasOnly(deployable...)
	})
}
