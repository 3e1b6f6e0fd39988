package healthcheck_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/proxy/healthcheck"
	"github.com/musterhq/muster/internal/testing/poll"
)

// get asks a server that may only be starting.
func get(t *testing.T, address string) (status int, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	poll.NoError(t, func() error {
		response, err := client.Get("http://" + address)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		status, body = response.StatusCode, string(text)
		return err
	})
	return status, body
}

func TestNodeAnswers(t *testing.T) {
	var self atomic.Pointer[corev1.Node]
	var healthy atomic.Bool
	var addresses []string
	for range 2 {
		listener, port := taken(t)
		_ = listener.Close()
		addresses = append(addresses, "127.0.0.1:"+strconv.Itoa(int(port)))
	}
	node := healthcheck.Node{HealthAddress: addresses[0], ModeAddress: addresses[1], Mode: "nftables",
		Healthy: healthy.Load, Self: self.Load, Logger: slog.New(slog.DiscardHandler)}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- node.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()

	now := metav1.Now()
	there := corev1.Node{}
	deleted := corev1.Node{DeletionTimestamp: &now}
	leaving := corev1.Node{Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: "ToBeDeletedByClusterAutoscaler"}}}}
	for _, tc := range []struct {
		name          string
		self          *corev1.Node
		healthy       bool
		health, lives int
	}{
		{"a node", &there, true, 200, 200}, {"its rules are old", &there, false, 503, 503}, {"it is unknown", nil, true, 503, 200},
		{"it is deleted", &deleted, true, 503, 200}, {"it will be", &leaving, true, 503, 200},
	} {
		self.Store(tc.self)
		healthy.Store(tc.healthy)
		for path, want := range map[string]int{"/healthz": tc.health, "/livez": tc.lives} {
			status, body := get(t, addresses[0]+path)
			var fields map[string]any
			if err := json.Unmarshal([]byte(body), &fields); err != nil || status != want || fields["healthy"] != tc.healthy || fields["lastUpdated"] == nil {
				t.Errorf("%s: %s answers %d %s, %v; want %d", tc.name, path, status, body, err, want)
			}
		}
	}
	if status, body := get(t, addresses[1]+"/proxyMode"); status != 200 || body != "nftables" {
		t.Errorf("mode: %d %s", status, body)
	}
}
