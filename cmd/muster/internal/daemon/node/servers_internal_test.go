package node

import (
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestImpostorsAreRememberedThroughAReboot(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		copies := impostors{}
		copies.add("192.0.2.2")
		if copies.has("192.0.2.2") {
			t.Error("a server that briefly has both addresses is an impostor")
		}
		time.Sleep(time.Minute)
		copies.add("192.0.2.2")
		time.Sleep(10 * time.Minute)
		if !copies.has("192.0.2.2") || copies.has("192.0.2.3") {
			t.Errorf("after a reboot of the server: %v", copies)
		}
		time.Sleep(impostorTime)
		copies.add("192.0.2.3")
		if copies.has("192.0.2.2") || len(copies) != 1 {
			t.Errorf("later: %v", copies)
		}
	})
}
