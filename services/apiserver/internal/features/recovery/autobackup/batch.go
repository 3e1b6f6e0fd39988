package autobackup

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/appdata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The limits of a batch. All of its nodes upload at once, and one transaction has all of its records.
const (
	maxBatchNodes   = 10
	maxBatchVolumes = 100
)

// batch is the volumes that are captured and recorded together: one group, or several groups of an application.
type batch struct {
	volumes []volume
	// divisible is true if the batch has several groups.
	divisible bool
	// partial is true if other volumes of the application are captured separately.
	partial bool
	// skipsPause is true if the volumes are read while their pods run.
	skipsPause bool
	// needsPause rules that out.
	needsPause bool
}

// hosts returns the nodes of the volumes, each once.
func (b batch) hosts() (hosts []string) {
	for _, v := range b.volumes {
		if !slices.Contains(hosts, v.host) {
			hosts = append(hosts, v.host)
		}
	}
	return hosts
}

// batchesIn joins the groups of each application. A group stays alone if it has a volume that has failed or is bound
// to fail, so that it cannot stop the backups of the other groups.
func batchesIn(view state.View, groups [][]volume, failed func(volume) bool) (batches []batch) {
	doomed := func(v volume) bool { return failed(v) || v.lost != "" || v.unreachable() != nil }
	for _, related := range localvolume.Partition(groups, ownersIn(view)) {
		whole := batch{volumes: slices.Concat(related...)}
		tooLarge := len(whole.volumes) > maxBatchVolumes || len(whole.hosts()) > maxBatchNodes
		var joined batch
		for _, g := range related {
			if tooLarge || slices.ContainsFunc(g, doomed) {
				batches = append(batches, batch{volumes: g, partial: len(related) > 1})
				continue
			}
			joined.divisible = len(joined.volumes) > 0
			joined.volumes = append(joined.volumes, g...)
		}
		if len(joined.volumes) > 0 {
			joined.partial = len(joined.volumes) < len(whole.volumes)
			batches = append(batches, joined)
		}
	}
	return batches
}

// owner is an application or a Helm release.
type owner struct {
	application application.ID
	release     string
}

// ownersIn returns a function that finds the owners of a group's volumes.
func ownersIn(view state.View) func(group []volume) []owner {
	users := sync.OnceValue(func() map[string][]string { return usersIn(view, boundVolumes(view)) })
	return func(group []volume) (owners []owner) {
		for _, v := range group {
			if v.hostPath != "" {
				owners = append(owners, ownersOfPods(view, users()[v.handle])...)
			} else {
				owners = append(owners, ownersOfClaim(view, v)...)
			}
		}
		return owners
	}
}

func ownersOfClaim(view state.View, v volume) (owners []owner) {
	claim := stored.Get[corev1.PersistentVolumeClaim](view, "persistentvolumeclaims", v.namespace, v.claim)
	if claim == nil || claim.Spec.VolumeName != v.name {
		return nil
	}
	if id, ok := appdata.Of(view, claim); ok {
		owners = append(owners, owner{application: id})
	}
	if release := appdata.HelmReleaseOf(view, claim); release != "" {
		owners = append(owners, owner{release: release})
	}
	return owners
}

func ownersOfPods(view state.View, pods []string) (owners []owner) {
	for _, key := range pods {
		namespace, name, _ := strings.Cut(key, "/")
		if id, ok := application.IDOf(stored.Get[corev1.Pod](view, "pods", namespace, name)); ok {
			owners = append(owners, owner{application: id})
		}
	}
	return owners
}

// podsWithHooks returns the pods that use one of the volumes, and may have a hook.
func podsWithHooks(view state.View, volumes []volume) (pods []*corev1.Pod) {
	users := sync.OnceValue(func() (names []string) {
		volumeOf := boundVolumes(view)
		all := usersIn(view, volumeOf)
		for _, v := range volumes {
			names = append(names, v.usersAmong(all, volumeOf)...)
		}
		return names
	})
	for e := range view.List("pods", "") {
		// Decoding every pod for every batch would take too long.
		if bytes.Contains(e.Value(), []byte(backuphook.Domain)) && slices.Contains(users(), e.Key.Namespace+"/"+e.Key.Name) {
			pods = append(pods, stored.Get[corev1.Pod](view, "pods", e.Key.Namespace, e.Key.Name))
		}
	}
	return pods
}
