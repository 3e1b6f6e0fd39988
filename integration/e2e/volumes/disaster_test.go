//go:build long

package volumes_test

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/doctest/page"
)

const drillApplication = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - {name: c, image: busybox, command: [sh, -c, 'cat /data/row; sleep 3600'], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}`

// All machines are destroyed. The manual's commands bring back the application, its image and its data.
func TestDisasterDrill(t *testing.T) {
	const endpoint = "http://10.0.0.9:9000"
	const credentials = "printf 'aws_access_key_id = a\\naws_secret_access_key = b\\n' >"
	site := machines.New(t)
	bucket := s3mem.New()
	if err := bucket.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	s3 := httptest.NewUnstartedServer(gofakes3.New(bucket).Server())
	_ = s3.Listener.Close()
	s3.Listener = site.BootBare(t, "storage", "10.0.0.9").Listen(t, "10.0.0.9:9000")
	s3.Start()
	defer s3.Close()

	old := site.Boot(t, "first", "10.0.0.1")
	old.Must(t, credentials+`/etc/muster/s3.credentials
printf '%s\n' 'backup-to: s3://backups/prod' 'backup-s3-endpoint: `+endpoint+`' 'backup-s3-credentials-file: /etc/muster/s3.credentials' >>/etc/muster/muster.yaml
systemctl start muster`)
	old.Wait(t, machines.Admin+"muster image load "+harness.Root()+"/build/images/busybox.tar")
	old.Apply(t, drillApplication)
	old.Wait(t, machines.Admin+"kubectl exec db-0 -- sh -c 'echo precious >/data/row'")
	key := old.Must(t, "muster backup key - 2>/dev/null")
	old.Must(t, "muster backup now")
	old.Crash(t)

	manual, err := page.Read(filepath.Join(harness.Root(), "docs/how-to/restore-cluster.md"))
	if err != nil {
		t.Fatal(err)
	}
	fresh := site.Boot(t, "second", "10.0.0.2")
	fresh.Must(t, credentials+"s3.credentials\ncat >recovery.key <<'END'\n"+key+"\nEND")
	for _, block := range manual.Blocks {
		if block.Section == "restore-without-ssh" {
			fresh.Must(t, strings.ReplaceAll(block.Text.Text, "https://s3.example.com", endpoint), "PVC default/data-db-0: backed up")
		}
	}
	fresh.Wait(t, machines.Admin+"kubectl logs db-0", "precious")

	fresh.Must(t, "muster backup restore --namespace default --into copy", "PersistentVolumeClaim/data-db-0 restored")
	fresh.Wait(t, machines.Admin+"kubectl logs -n copy db-0", "precious")
	fresh.Must(t, "muster backup restore --namespace default --pvc data-db-0 --as old --key-file recovery.key -o json",
		`"object": "PersistentVolumeClaim/old"`, `"state": "waiting"`)
}
