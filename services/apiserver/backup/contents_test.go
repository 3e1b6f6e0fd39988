package backup_test

import (
	"encoding/json"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/model/volumebinding"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func putValue(resource, namespace, name string, value []byte) *storev1.Transaction {
	tx := put(resource, name)
	tx.Operations[0].Key.Namespace = namespace
	tx.Operations[0].Value = value
	return tx
}

// putVolume stores a local volume, which has had data if path is set.
func putVolume(name, path string) *storev1.Transaction {
	onNode := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{"n1"}}
	pv := corev1.PersistentVolume{Name: name, Annotations: map[string]string{localvolume.AnnotationPath: path}}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: volumebinding.LocalDriver, VolumeHandle: name}
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: name}
	terms := []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{onNode}}}
	pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}}
	return putValue("persistentvolumes", "", name, must(pv.Marshal()))
}

func TestContentsNameTheVolumesThatLackABackup(t *testing.T) {
	record := must(json.Marshal(backup.Volume{Place: "p", Handle: "saved", Snapshot: "11", Taken: taken}))
	request := []byte(`{"data": {"namespace": "shop", "claim": "waiting", "snapshot": "22"}}`)
	contents := must(backup.Describe(source(saved(t,
		putVolume("saved", "/a"), putVolume("lacking", "/b"), putVolume("unused", ""),
		putValue(cluster.VolumeBackupsTable, "p", "saved", record), putValue(cluster.RestoresTable, "", "u", request),
	))))
	var got []string
	for _, v := range contents.Volumes {
		got = append(got, v.Title()+"="+v.Snapshot)
	}
	if want := []string{"PVC shop/lacking=", "PVC shop/saved=11", "PVC shop/waiting=22"}; !slices.Equal(got, want) || !contents.Restoring {
		t.Errorf("got %q", got)
	}
}

func TestRehearsalHasNoDestinationAndNoReceivers(t *testing.T) {
	values := corev1.ConfigMap{Data: map[string]string{settings.BackupTo: "s3://b", "backup-s3-region": "r", "backup-keep": "3"}}
	credentials := corev1.Secret{Data: map[string][]byte{"backup-s3-credentials-file": []byte("secret")}}
	receiver := corev1.Secret{Type: "muster.io/alert-receiver"}
	file := source(saved(t,
		putValue("configmaps", settings.Namespace, settings.Name, must(values.Marshal())),
		putValue("secrets", settings.Namespace, settings.FilesName, must(credentials.Marshal())),
		putValue("secrets", settings.Namespace, "alert-receiver-a", must(receiver.Marshal())),
		put(cluster.BackupDestinationsTable, "used"),
	))
	file.Rehearsal = true
	check := func(_ state.View, store *state.Store, _ *backup.Summary) error {
		if store.View().Count(cluster.BackupDestinationsTable, "") > 0 {
			t.Error("the copy remembers the original's destinations")
		}
		var left corev1.ConfigMap
		for entry := range store.View().List("configmaps", settings.Namespace) {
			if err := left.Unmarshal(entry.Value()); err != nil || len(left.Data) != 1 || left.Data["backup-keep"] != "3" {
				t.Errorf("the settings are %v: %v", left.Data, err)
			}
		}
		for entry := range store.View().List("secrets", settings.Namespace) {
			var secret corev1.Secret
			if err := secret.Unmarshal(entry.Value()); err != nil || secret.Type != "" || len(secret.Data) > 0 {
				t.Errorf("the Secret %s is left: %v", entry.Key.Name, err)
			}
		}
		return nil
	}
	must(backup.Restore(file, backup.Founder{Name: "new", ClusterID: "new", RaftAddress: "new:1", DataDir: t.TempDir(), Prepare: check}))
}
