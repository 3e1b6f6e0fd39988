//go:build long

// Package alerts tests the built-in alerts with Debian's Alertmanager and mail server, which `make debian-alerts` downloads.
package alerts_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/framework/loopback"
	"github.com/musterhq/muster/internal/testing/poll"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

const rule = `groups: [{name: g, rules: [{alert: QueueDeep, expr: vector(7), labels: {severity: critical},
  annotations: {summary: "Die Warteschlange ist zu groß", description: "It has {{ $value }} jobs."}}]}]`

type object = map[string]any

// An alert fires and resolves. Alertmanager passes it on to a webhook, which also gets it from Muster.
func TestAlertmanagerAndMailServerReceiveAlerts(t *testing.T) {
	var payloads sync.Map // by path and status
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var payload object
		if err := json.NewDecoder(r.Body).Decode(&payload); err != nil {
			t.Error(err)
		} else if payload["commonLabels"].(object)["alertname"] == "QueueDeep" {
			payloads.Store(fmt.Sprint(r.URL.Path, " ", payload["status"]), payload)
		}
	}))
	defer hook.Close()
	mailbox := filepath.Join(t.TempDir(), "mailbox")
	client := loopback.Start(t, func(c *apiserver.Config) { c.MetricsHistoryMiB = 64 }).SDK()
	for name, url := range map[string]string{
		"hook": hook.URL + "/muster", "manager": "http://" + startAlertmanager(t, hook.URL+"/manager") + "/api/v2/alerts",
		"mail": "smtp://" + startMailServer(t, mailbox) + "?from=muster@example.com&to=ops@example.com&tls=none",
	} {
		if _, err := alertsv1.NewAlertServiceClient(client.Conn()).AddReceiver(t.Context(),
			&alertsv1.AddReceiverRequest{Name: name, Url: url}); err != nil {
			t.Fatal(err)
		}
	}
	meta := metav1.ObjectMeta{Namespace: "default", Name: "rules", Labels: map[string]string{"muster.io/alert-rules": "true"}}
	if _, err := sdk.Create(t.Context(), client,
		&corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"rules.yml": rule}}); err != nil {
		t.Fatal(err)
	}
	expect := func(status, headline string) {
		var ours, theirs any
		poll.True(t, "the alert is "+status+" everywhere", func() bool {
			ours, _ = payloads.Load("/muster " + status)
			theirs, _ = payloads.Load("/manager " + status)
			mail, _ := os.ReadFile(mailbox)
			return ours != nil && theirs != nil && strings.Contains(string(mail), headline+" Die Warteschlange ist zu gro=C3=9F")
		})
		compare(t, ours.(object), theirs.(object))
	}
	expect("firing", "[CRITICAL]")
	if err := sdk.Delete[*corev1.ConfigMap](t.Context(), client, "default", "rules", sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	expect("resolved", "[RESOLVED]")
}

// compare requires the same fields, and the same values except those that describe the sender.
func compare(t *testing.T, ours, theirs object) {
	if !slices.Equal(slices.Sorted(maps.Keys(ours)), slices.Sorted(maps.Keys(theirs))) {
		t.Errorf("the fields differ:\n%v\n%v", ours, theirs)
	}
	for name, value := range theirs {
		switch name {
		case "alerts":
			compare(t, ours[name].([]any)[0].(object), value.([]any)[0].(object))
		case "receiver", "externalURL", "groupKey", "groupLabels":
		case "startsAt", "endsAt": // Alertmanager has milliseconds.
			if ours[name].(string)[:19] != value.(string)[:19] {
				t.Errorf("%s is %v, and %v in Alertmanager", name, ours[name], value)
			}
		default:
			if !reflect.DeepEqual(ours[name], value) {
				t.Errorf("%s is %v, and %v in Alertmanager", name, ours[name], value)
			}
		}
	}
}

func startAlertmanager(t *testing.T, webhook string) (address string) {
	dir := t.TempDir()
	config := `{route: {receiver: hook, group_by: [alertname], group_wait: 1s, group_interval: 1s},
  receivers: [{name: hook, webhook_configs: [{url: "` + webhook + `"}]}]}`
	if err := os.WriteFile(filepath.Join(dir, "config.yml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	// Debian's build reads its templates from /usr/share.
	return start(t, `exec unshare --mount sh -c 'mount --bind usr/share /usr/share && exec usr/bin/prometheus-alertmanager `+
		`--config.file=`+dir+`/config.yml --storage.path=`+dir+` --cluster.listen-address= --web.listen-address=127.0.0.1:$PORT'`)
}

func startMailServer(t *testing.T, mailbox string) (address string) {
	return start(t, `LD_LIBRARY_PATH=$(echo $PWD/usr/lib/*-linux-gnu) exec usr/bin/msmtpd --port=$PORT --command='cat >>`+mailbox+` #'`)
}

// start runs a script in the unpacked packages, and waits until it listens on $PORT.
func start(t *testing.T, script string) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address = listener.Addr().String()
	listener.Close()
	command := exec.CommandContext(t.Context(), "sh", "-c", script)
	command.Dir, command.Stderr = "../../../build/hosts/alerts", t.Output()
	command.Env = append(os.Environ(), "PORT="+strings.TrimPrefix(address, "127.0.0.1:"))
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() })
	poll.NoError(t, func() error {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return address
}
