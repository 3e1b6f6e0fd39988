package apiserver_test

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// addLocalVolume creates the bound PVC default/data on a node whose agent has no services.
func addLocalVolume(t *testing.T, admin *sdk.Client, nodeKeys *pki.KeyPair) {
	listener := listen(t)
	agent := grpc.NewServer(grpc.Creds(credentials.NewTLS(nodeKeys.ServerTLS(tls.RequireAndVerifyClientCert, "h2"))))
	go func() { _ = agent.Serve(listener) }()
	t.Cleanup(agent.Stop)
	node := &corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(listener.Addr().(*net.TCPAddr).Port)
	claim := &corev1.PersistentVolumeClaim{Namespace: "default", Name: "data"}
	claim.Spec.AccessModes, claim.Spec.VolumeName = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, "volume"
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")}
	claim, err := sdk.Create(t.Context(), admin, claim)
	if err != nil {
		t.Fatal(err)
	}
	pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "n1")
	pv.Name, claim.Status.Phase = "volume", corev1.ClaimBound
	_, errNode := sdk.Create(t.Context(), admin, node)
	_, errVolume := sdk.Create(t.Context(), admin, pv)
	_, errClaim := sdk.UpdateStatus(t.Context(), admin, claim)
	if err := errors.Join(errNode, errVolume, errClaim); err != nil {
		t.Fatal(err)
	}
}

func TestTransfersAreAuthorizedAndAudited(t *testing.T) {
	t.Parallel()
	auditLog, policy := filepath.Join(t.TempDir(), "audit.log"), filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(policy, []byte("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := startServer(t, func(c *apiserver.Config) { c.Audit = apiserver.AuditConfig{PolicyFile: policy, Path: auditLog} })
	addLocalVolume(t, server.sdkClient(t), newKeyPair(t, server.authority, pki.NodeIdentity("n1")))
	admin := server.client(t, pki.AdminIdentity())
	bindRole(t, admin, "default", "view", rbacv1.Subject{Kind: "User", Name: "viewer"})
	bindRole(t, admin, "default", "edit", rbacv1.Subject{Kind: "User", Name: "editor"})
	bindRole(t, admin, "kube-public", "edit", rbacv1.Subject{Kind: "User", Name: "neighbour"})

	const reachedAgent = "unknown service"
	for user, want := range map[string]string{"viewer": "forbidden", "neighbour": "forbidden", "editor": reachedAgent} {
		client := transferv1.NewTransferServiceClient(server.sdkClient(t, func(c *sdk.Config) { c.Impersonate.User = user }).Conn())
		out, errExport := client.Export(t.Context(), &transferv1.ExportRequest{Namespace: "default", Claim: "data"})
		in, errImport := client.Import(t.Context())
		if err := errors.Join(errExport, errImport); err != nil {
			t.Fatal(err)
		}
		_ = in.Send(&transferv1.ImportRequest{Start: &transferv1.ImportStart{Namespace: "default", Claim: "data"}})
		_, errExport = out.Recv()
		_, errImport = in.Recv()
		for subresource, err := range map[string]error{"export": errExport, "import": errImport} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s by the %s: got %v, want %q", subresource, user, err, want)
			}
			entry := regexp.MustCompile(`"username":"` + user + `".*"name":"data".*"subresource":"` + subresource + `"`)
			poll.True(t, "the audit log has the "+subresource, func() bool {
				logged, _ := os.ReadFile(auditLog)
				return entry.Match(logged)
			})
		}
	}
}

func TestFailedImportKeepsThePVCOfAnExistingVolume(t *testing.T) {
	t.Parallel()
	admin := startServer(t).sdkClient(t)
	class := &storagev1.StorageClass{Name: "class", Provisioner: volumebinding.LocalProvisioner}
	pv := &corev1.PersistentVolume{Name: "existing"}
	pv.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")}
	pv.Spec.NFS = &corev1.NFSVolumeSource{Server: "nfs.invalid", Path: "/"}
	_, errClass := sdk.Create(t.Context(), admin, class)
	_, errVolume := sdk.Create(t.Context(), admin, pv)
	in, errImport := transferv1.NewTransferServiceClient(admin.Conn()).Import(t.Context())
	if err := errors.Join(errClass, errVolume, errImport); err != nil {
		t.Fatal(err)
	}
	start := &transferv1.ImportStart{Namespace: "default", Claim: "data", Size: "1Mi", StorageClass: class.Name}
	_ = in.Send(&transferv1.ImportRequest{Start: start})

	var claim *corev1.PersistentVolumeClaim
	var err error
	poll.True(t, "the import has created the PVC", func() bool {
		claim, err = sdk.Get[*corev1.PersistentVolumeClaim](t.Context(), admin, "default", "data")
		return err == nil
	})
	claim.Spec.VolumeName = pv.Name
	if claim, err = sdk.Update(t.Context(), admin, claim); err != nil {
		t.Fatal(err)
	}
	claim.Status.Phase = corev1.ClaimBound
	if _, err := sdk.UpdateStatus(t.Context(), admin, claim); err != nil {
		t.Fatal(err)
	}
	if _, err := in.Recv(); err == nil || !strings.Contains(err.Error(), "not a local volume") {
		t.Fatalf("the import returned %v", err)
	}
	claim, err = sdk.Get[*corev1.PersistentVolumeClaim](t.Context(), admin, "default", "data")
	if err != nil || claim.DeletionTimestamp != nil {
		t.Errorf("the PVC was deleted, so the volume's reclaim policy applies: %v", err)
	}
}
