package apiserver_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// database is a server with a local PVC in the namespace default, which the StatefulSet db uses.
type database struct {
	t      *testing.T
	ctx    context.Context
	server *testServer
	admin  *sdk.Client
	claim  *corev1.PersistentVolumeClaim
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func startDatabase(t *testing.T, change ...func(*apiserver.Config)) *database {
	t.Parallel()
	d := &database{t: t, ctx: sdkContext(t)}
	d.server = startServer(t, append(change, func(c *apiserver.Config) {
		c.InMemory = false
		c.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
	})...)
	d.admin = d.server.sdkClient(t)
	d.claim = must(sdk.Create(d.ctx, d.admin, &corev1.PersistentVolumeClaim{ObjectMeta: defaultMeta("data"), Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")}},
	}}))
	d.claim.Spec.VolumeName = must(sdk.Create(d.ctx, d.admin, volumebinding.NewLocal(d.claim, &storagev1.StorageClass{}, "n1"))).Name
	must(sdk.Update(d.ctx, d.admin, d.claim))
	return d
}

func defaultMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "default", Name: name}
}

func databaseObjects(password string) (*appsv1.StatefulSet, *corev1.Secret) {
	labels := map[string]string{"app": "db"}
	set := &appsv1.StatefulSet{ObjectMeta: defaultMeta("db"), Spec: appsv1.StatefulSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "db", Image: "db"}},
			Volumes: []corev1.Volume{{Name: "data",
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}},
		}},
	}}
	secret := &corev1.Secret{ObjectMeta: defaultMeta("db"), Data: map[string][]byte{"password": []byte(password)}}
	secret.Annotations = map[string]string{"copy": password}
	return set, secret
}

// command returns the client of one run of muster.
func (d *database) command() *sdk.Client {
	return d.server.sdkClient(d.t, func(c *sdk.Config) { c.UserAgent = clientinfo.NewCommand("muster") })
}

func (d *database) deploy(password string) {
	set, secret := databaseObjects(password)
	client := d.command()
	must(sdk.Create(d.ctx, client, secret))
	must(sdk.Create(d.ctx, client, set))
}

func (d *database) remove(client *sdk.Client) {
	must(0, sdk.Delete[*corev1.Secret](d.ctx, client, "default", "db", sdk.DeleteOptions{}))
	must(0, sdk.Delete[*appsv1.StatefulSet](d.ctx, client, "default", "db", sdk.DeleteOptions{}))
}

func (d *database) deletions(client *sdk.Client) []*undov1.Deletion {
	return must(undov1.NewUndoServiceClient(client.Conn()).ListDeletions(d.ctx, &undov1.ListDeletionsRequest{})).GetDeletions()
}

func (d *database) plan(id uint64, secretsOnly bool) (*undov1.PlanResponse, error) {
	return undov1.NewUndoServiceClient(d.admin.Conn()).Plan(d.ctx, &undov1.PlanRequest{Namespace: "default", Id: id, SecretsOnly: secretsOnly})
}

// undo commits a plan, and returns what the user sees of it.
func (d *database) undo(id uint64, secretsOnly bool) string {
	plan := must(d.plan(id, secretsOnly))
	must(apiv1.NewObjectServiceClient(d.command().Conn()).Transact(clientinfo.SendUndo(d.ctx), &apiv1.TransactRequest{Operations: plan.GetOperations()}))
	return fmt.Sprint(plan.GetSteps(), plan.GetNotes())
}

func (d *database) secret(name string) *corev1.Secret {
	return must(sdk.Get[*corev1.Secret](d.ctx, d.admin, "default", name))
}

func (d *database) expectPassword(want string) {
	d.t.Helper()
	if got := string(d.secret("db").Data["password"]); got != want {
		d.t.Errorf("the password is %q, want %q", got, want)
	}
}

func (d *database) expectHidden(text string, values ...string) {
	d.t.Helper()
	for _, value := range values {
		if strings.Contains(text, value) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(value))) {
			d.t.Errorf("%s appears in %s", value, text)
		}
	}
}

func TestUndoRestoresTheSecretsOfData(t *testing.T) {
	audit := apiserver.AuditConfig{PolicyFile: filepath.Join(t.TempDir(), "policy"), Path: filepath.Join(t.TempDir(), "log")}
	must(0, os.WriteFile(audit.PolicyFile, []byte(`{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}`), 0o600))
	d := startDatabase(t, func(c *apiserver.Config) { c.Audit = audit })
	d.deploy("hunter2")
	d.remove(d.command())
	listed := d.deletions(d.admin)
	if len(listed) != 1 || fmt.Sprint(listed[0].Workloads, listed[0].Claims, listed[0].Recreated) != "[statefulset/db] [data] false" {
		t.Fatalf("deletions: %v", listed)
	}
	earlier := len(must(os.ReadFile(audit.Path)))
	d.expectHidden(d.undo(listed[0].Id, false), "hunter2")
	logged := string(must(os.ReadFile(audit.Path))[earlier:])
	d.expectHidden(logged, "hunter2")
	if !strings.Contains(logged, "UndoService/Plan") {
		t.Error("the audit log lacks the read of the kept Secret")
	}
	d.expectPassword("hunter2")
	if d.secret("db").Annotations["copy"] != "hunter2" || !d.deletions(d.admin)[0].Recreated {
		t.Errorf("after the undo: %v, %v", d.secret("db").Annotations, d.deletions(d.admin))
	}
}

func TestTheValuesOfARedeployedSecretReturnAndCanBeReversed(t *testing.T) {
	d := startDatabase(t)
	d.deploy("hunter2")
	d.remove(d.command())
	d.deploy("swordfish")
	id := d.deletions(d.admin)[0].Id
	d.expectHidden(d.undo(id, true), "hunter2", "swordfish")
	d.expectPassword("hunter2")
	if steps := must(d.plan(id, true)).Steps; len(steps) > 0 {
		t.Errorf("a repeated undo has the steps %v", steps)
	}
	for _, want := range []string{"swordfish", "hunter2"} {
		d.expectHidden(d.undo(must(strconv.ParseUint(d.secret("db").ResourceVersion, 10, 64)), true), "hunter2", "swordfish")
		d.expectPassword(want)
	}
}

func TestKeptSecretsAreErased(t *testing.T) {
	d := startDatabase(t)
	entry := &trashv1.Entry{Id: "a", Reason: trashv1.Reason_REASON_DELETED, Claim: &trashv1.Claim{Namespace: "default", Uid: string(d.claim.UID)}}
	addTrashNode(t, d.admin, newKeyPair(t, d.server.authority, pki.NodeIdentity("n1")), entry)
	for name, erase := range map[string]func(){
		"purge": func() {
			must(trashv1.NewTrashServiceClient(d.admin.Conn()).Purge(d.ctx, &trashv1.PurgeRequest{Node: "n1", Id: "a"}))
		},
		"forget": func() {
			must(historyv1.NewHistoryServiceClient(d.admin.Conn()).Forget(d.ctx, &historyv1.ForgetRequest{Resource: "namespaces", Name: "default"}))
		},
	} {
		d.deploy("hunter2")
		d.remove(d.command())
		id := d.deletions(d.admin)[0].Id
		before := len(must(d.plan(id, true)).Steps)
		erase()
		if after := len(must(d.plan(id, true)).Steps); before != 1 || after != 0 {
			t.Errorf("%s: %d Secrets before, and %d after", name, before, after)
		}
	}
}

func TestDeletionsOmitUpdatesAndOtherNamespaces(t *testing.T) {
	d := startDatabase(t)
	d.deploy("hunter2")
	update := d.command()
	must(sdk.Create(d.ctx, update, &corev1.ConfigMap{ObjectMeta: defaultMeta("new")}))
	d.remove(update)
	if listed := d.deletions(d.admin); len(listed) > 0 {
		t.Errorf("after an update: %v", listed)
	}
	d.deploy("hunter2")
	d.remove(d.command())
	ann := d.server.sdkClient(t, func(c *sdk.Config) { c.Impersonate.User = "ann" })
	for want, namespace := range []string{"kube-public", "default"} {
		bindRole(t, d.server.client(t, pki.AdminIdentity()), namespace, "cluster-admin", rbacv1.Subject{Kind: "User", Name: "ann"})
		if listed := d.deletions(ann); len(listed) != want {
			t.Errorf("with a role in %s: %v", namespace, listed)
		}
	}
}

const releaseRecord = "sh.helm.release.v1.shop.v1"

func helmRecord(status string) *corev1.Secret {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	must(fmt.Fprintf(writer, `{"name":"shop","info":{"status":%q}}`, status))
	must(0, writer.Close())
	record := &corev1.Secret{ObjectMeta: defaultMeta(releaseRecord), Type: "helm.sh/release.v1"}
	record.Labels = map[string]string{"owner": "helm", "name": "shop", "status": status}
	record.Data = map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, compressed.Bytes())}
	return record
}

func (d *database) helm() *kubernetes.Clientset {
	return d.server.client(d.t, pki.AdminIdentity(), func(c *rest.Config) { c.UserAgent = "Helm/4" })
}

func (d *database) install(password string) {
	helm := d.helm()
	set, secret := databaseObjects(password)
	set.Annotations = map[string]string{"meta.helm.sh/release-name": "shop"}
	secret.Annotations = set.Annotations
	must(helm.CoreV1().Secrets("default").Create(d.ctx, helmRecord("deployed"), metav1.CreateOptions{}))
	must(helm.CoreV1().Secrets("default").Create(d.ctx, secret, metav1.CreateOptions{}))
	must(helm.AppsV1().StatefulSets("default").Create(d.ctx, set, metav1.CreateOptions{}))
}

func (d *database) uninstall(keepHistory bool) {
	helm := d.helm()
	secrets := helm.CoreV1().Secrets("default")
	must(secrets.Update(d.ctx, helmRecord("uninstalling"), metav1.UpdateOptions{}))
	must(0, helm.AppsV1().StatefulSets("default").Delete(d.ctx, "db", metav1.DeleteOptions{}))
	must(0, secrets.Delete(d.ctx, "db", metav1.DeleteOptions{}))
	if keepHistory {
		must(secrets.Update(d.ctx, helmRecord("uninstalled"), metav1.UpdateOptions{}))
	} else {
		must(0, secrets.Delete(d.ctx, releaseRecord, metav1.DeleteOptions{}))
	}
}

func TestUndoOfHelmUninstall(t *testing.T) {
	d := startDatabase(t)
	d.install("hunter2")
	for i, keepHistory := range []bool{false, true, false} {
		d.uninstall(keepHistory)
		listed := d.deletions(d.admin)
		if len(listed) != i+1 || fmt.Sprint(listed[0].Description, listed[0].Applications) != "helm uninstall[shop]" {
			t.Fatalf("deletions: %v", listed)
		}
		d.undo(listed[0].Id, false)
		d.expectPassword("hunter2")
		record := d.secret(releaseRecord)
		release := must(io.ReadAll(must(gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(record.Data["release"]))))))
		if record.Labels["status"] != "deployed" || !bytes.Contains(release, []byte(`"status":"deployed"`)) {
			t.Errorf("the record has the labels %v and the release %s", record.Labels, release)
		}
	}

	d.uninstall(false)
	id := d.deletions(d.admin)[0].Id
	d.install("swordfish")
	if shown := d.undo(id, true); strings.Contains(shown, releaseRecord) {
		t.Errorf("a plan of Secrets only has the record: %s", shown)
	}
	d.expectPassword("hunter2")

	must(0, d.helm().AppsV1().StatefulSets("default").Delete(d.ctx, "db", metav1.DeleteOptions{}))
	if newest := d.deletions(d.admin)[0]; newest.Id != id {
		t.Errorf("the pruning of an upgrade is listed: %v", newest)
	}
}

func TestHelmUninstallWithoutKeptSecretsIsRejected(t *testing.T) {
	d := startDatabase(t)
	volume := must(sdk.Get[*corev1.PersistentVolume](d.ctx, d.admin, "", d.claim.Spec.VolumeName))
	volume.Annotations["muster.io/trash-days"] = "0"
	must(sdk.Update(d.ctx, d.admin, volume))
	d.install("hunter2")
	d.uninstall(false)
	if _, err := d.plan(d.deletions(d.admin)[0].Id, false); !strings.Contains(fmt.Sprint(err), "install the chart again") {
		t.Errorf("got %v, want a rejection", err)
	}
}
