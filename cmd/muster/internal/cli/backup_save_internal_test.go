package cli

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/security/pki"
)

// until cancels the command once it reports that it is waiting.
type until struct{ reported context.CancelFunc }

func (u until) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte("waiting for a response from 127.0.0.1:1")) {
		u.reported()
	}
	return len(text), nil
}

// The notice names the server that does not respond.
func TestBackupSaveReportsWaiting(t *testing.T) {
	t.Parallel()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.AdminIdentity(), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	ctx, reported := context.WithCancel(t.Context())
	defer reported()
	c := &cobra.Command{}
	c.SetContext(ctx)
	c.SetErr(until{reported})
	var flags accessFlags
	flags.Add(c)
	s := backupclient.Saver{Path: filepath.Join(t.TempDir(), "x.snap")}
	_, err = saveBackup(ctx, &flags, &s, kubeconfig.Access{GRPC: []string{"127.0.0.1:1"}, KeyPair: pair})
	if err == nil || errors.Is(err, grpccall.ErrNoResponse) {
		t.Errorf("it was silent until it gave up: %v", err)
	}
}
