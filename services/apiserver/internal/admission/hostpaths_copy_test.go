package admission_test

import (
	"strings"
	"testing"
)

func TestCopyCannotWriteToTheOriginalsPaths(t *testing.T) {
	const paths = `[{"namespace":"shop","path":"/srv/db"},{"namespace":"shop","server":"nas","path":"/files"},{"namespace":"shop","path":"/"}]`
	const affinity = "nodeAffinity: {required: {nodeSelectorTerms: []}}"
	v := stored(t, account, "namespace\nmetadata: {name: ns, annotations: {muster.io/original-paths: '"+paths+"'}}",
		"PersistentVolume\n{metadata: {name: static}, spec: {hostPath: {path: /srv/db}}}",
		"PersistentVolume\n{metadata: {name: export}, spec: {nfs: {server: nas, path: /files/}}}",
		"PersistentVolume\n{metadata: {name: disk}, spec: {local: {path: /srv/db}, "+affinity+"}}",
		"PersistentVolumeClaim\n{metadata: {namespace: ns, name: static}, spec: {volumeName: static}}",
		"PersistentVolumeClaim\n{metadata: {namespace: ns, name: export}, spec: {volumeName: export}}",
		"PersistentVolumeClaim\n{metadata: {namespace: ns, name: disk}, spec: {volumeName: disk}}",
		"PersistentVolumeClaim\n{metadata: {namespace: ns, name: unbound}}")
	for _, c := range []struct{ source, mount, rejected string }{
		{"hostPath: {path: /srv/db/}", "", "the host path /srv/db,"},
		{"hostPath: {path: /srv/db/wal}", "", "the host path /srv/db,"},
		{"hostPath: {path: /srv}", "", "the host path /srv/db,"},
		{"hostPath: {path: /srv}", "subPath: other", ""},
		{"hostPath: {path: /srv/db}", "readOnly: true", ""},
		{"hostPath: {path: /srv/db-copy}", "", ""},
		{"hostPath: {path: /srv/db/server.sock}", "", ""},
		{"hostPath: {path: /files}", "", ""},
		{"nfs: {server: nas, path: /files}", "", "the NFS export nas:/files,"},
		{"nfs: {server: other, path: /files}", "", ""},
		{"persistentVolumeClaim: {claimName: static}", "", "the host path /srv/db,"},
		{"persistentVolumeClaim: {claimName: static}", "readOnly: true", ""},
		{"persistentVolumeClaim: {claimName: export}", "", "the NFS export nas:/files,"},
		{"persistentVolumeClaim: {claimName: disk}", "", ""},
		{"persistentVolumeClaim: {claimName: unbound}", "", ""},
	} {
		spec := "{volumes: [{name: v, " + c.source + "}], containers: [{name: c, volumeMounts: [{name: v, " + c.mount + "}]}]}"
		got := admit(t, v, pod(t, spec), nil).err
		if c.rejected == "" {
			if got != "" {
				t.Errorf("%s, %s: %s", c.source, c.mount, got)
			}
			continue
		}
		if !strings.Contains(got, c.rejected) || !strings.Contains(got, "`kubectl annotate namespace ns muster.io/original-paths-`") {
			t.Errorf("%s, %s: rejected with %q", c.source, c.mount, got)
		}
		if got := admit(t, v, pod(t, spec), pod(t, spec)).err; got != "" {
			t.Errorf("the update of a pod with %s: %s", c.source, got)
		}
	}
}
