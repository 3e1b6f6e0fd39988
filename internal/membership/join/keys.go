package join

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

const (
	// syncInterval is how often a member polls for the cluster's keys. fastSyncInterval applies during a
	// rotation.
	syncInterval     = 10 * time.Second
	fastSyncInterval = time.Second
	// ringFile holds the gossip keys after a rotation. They are not in the membership file, because other
	// code overwrites that from its own copies.
	ringFile = "gossip.keys"
)

// Syncer is the part of RotationService that members call.
type Syncer interface {
	Sync(ctx context.Context, request *rotationv1.SyncRequest, options ...grpc.CallOption) (*rotationv1.SyncResponse, error)
}

// Holder is a member other than a server, with its share of the cluster's keys.
type Holder struct {
	DataDir    string
	Membership Membership
	KeyPair    *pki.KeyPair
	Renewer    Renewer
	// Keyring is a node's gossip keyring. RenewTokens reissues its pods' tokens with the given signing key,
	// and returns an error that names the pods still waiting. Both are nil for a service.
	Keyring     *gossip.Keyring
	RenewTokens func(keyID string) error
}

// KeepKeys takes part in each key rotation, and catches up on missed ones, until ctx ends.
func KeepKeys(ctx context.Context, logger *slog.Logger, h Holder, cluster Syncer) error {
	logger = logger.With("component", "rotation")
	reported := &rotationv1.SyncRequest{Name: h.Membership.Name}
	backoff := wait.Backoff{Initial: fastSyncInterval, Max: syncInterval}
	for {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		want, err := cluster.Sync(attempt, reported, grpc.WaitForReady(true))
		cancel()
		var delay time.Duration
		if err != nil {
			h.logSyncError(logger, err)
			delay = wait.Jitter(backoff.Next())
		} else {
			next := h.applyStep(ctx, logger, reported, want)
			backoff.Reset()
			least := wait.Spread(time.Duration(want.GetRefreshSeconds()) * time.Second)
			switch {
			case next.GetStep() != reported.GetStep():
				delay = 0
			case want.GetRunning() || next.GetProblem() != "":
				delay = max(fastSyncInterval, least)
			default:
				delay = max(syncInterval, least)
			}
			reported = next
		}
		if !wait.Sleep(ctx, delay) {
			return nil
		}
	}
}

// logSyncError logs why Sync failed. Failures are normal while servers restart, and with servers of the first
// release, but they are also the only sign of a missed CA rotation.
func (h Holder) logSyncError(logger *slog.Logger, err error) {
	if Revoked(err) {
		logger.Warn("the servers reject this node's certificate as revoked: start with --join and a new token", "member", h.Membership.Name)
		return
	}
	// gRPC preserves only the text of a handshake error. The first text comes from this member, and the
	// second from the server.
	if text := err.Error(); !strings.Contains(text, "certificate signed by unknown authority") && !strings.Contains(text, "tls: unknown certificate authority") {
		logger.Debug("key sync failed", "member", h.Membership.Name, "error", err)
		return
	}
	logger.Warn("the servers use a different CA than this member: if the CA was rotated, start with --join and a new token", "member", h.Membership.Name)
}

// applyStep carries out a rotation step, and returns the next report.
func (h Holder) applyStep(ctx context.Context, logger *slog.Logger, reported *rotationv1.SyncRequest, want *rotationv1.SyncResponse) *rotationv1.SyncRequest {
	err := h.applyKeys(ctx, want)
	if err == nil {
		return &rotationv1.SyncRequest{Name: reported.GetName(), Step: want.GetStep()}
	}
	if reported.GetProblem() == "" {
		logger.Info("key rotation step is not complete yet", "member", h.Membership.Name, "step", want.GetStep(), "error", err)
	}
	return &rotationv1.SyncRequest{Name: reported.GetName(), Step: reported.GetStep(), Problem: err.Error()}
}

func (h Holder) applyKeys(ctx context.Context, want *rotationv1.SyncResponse) error {
	if keys := want.GetGossipKeys(); len(keys) > 0 && h.Keyring != nil {
		if err := h.Membership.SetKeyring(h.DataDir, h.Keyring, keys); err != nil {
			return err
		}
	}
	if len(want.GetCaPem()) > 0 {
		bundle, err := pki.ParseBundle(want.GetCaPem())
		if err != nil {
			return fmt.Errorf("CA certificate: %w", err)
		}
		err = ChangeCA(bundle, []*pki.KeyPair{h.KeyPair}, func() error {
			if want.GetIssuer() == "" || want.GetIssuer() == h.KeyPair.Issuer() {
				return nil
			}
			// The key stays: a backup from before the rotation recognizes the node only by its key.
			if err := renew(ctx, h.KeyPair, h.KeyPair.Request, h.Renewer); err != nil || want.GetIssuer() == h.KeyPair.Issuer() {
				return err
			}
			return errors.New("renew certificate: the server signed with the old CA")
		})
		if err != nil {
			return err
		}
	}
	if id := want.GetSigningKeyId(); id != "" && h.RenewTokens != nil {
		return h.RenewTokens(id)
	}
	return nil
}

// ChangeCA makes the key pairs of one directory trust the bundle. While renew runs they also trust the
// previous CAs, so that the files stay consistent if it is interrupted.
func ChangeCA(bundle pki.Bundle, pairs []*pki.KeyPair, renew func() error) error {
	for _, pair := range pairs {
		if err := pair.Trust(pair.Trusted().With(bundle)); err != nil {
			return err
		}
	}
	if err := renew(); err != nil {
		return err
	}
	for _, pair := range pairs {
		if err := pair.Trust(bundle); err != nil {
			return err
		}
	}
	return nil
}

// savedRing is the content of ringFile. It names the cluster, because a member may move to a restored
// cluster, where the keys are invalid.
type savedRing struct {
	ClusterID string   `json:"clusterID"`
	Keys      [][]byte `json:"keys"`
}

// Keyring returns the gossip keys of the member.
func (m Membership) Keyring(dataDir string) (*gossip.Keyring, error) {
	path := filepath.Join(PKIDir(dataDir), ringFile)
	var saved savedRing
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("load gossip keys %s: %w: remove the file so that the member fetches the keys again", path, err)
	}
	if saved.ClusterID != m.ClusterID {
		return gossip.NewKeyring(m.GossipKey)
	}
	return gossip.NewKeyring(saved.Keys...)
}

// SetKeyring saves the gossip keys to disk, and then activates them.
func (m Membership) SetKeyring(dataDir string, ring *gossip.Keyring, keys [][]byte) error {
	if slices.EqualFunc(ring.Keys(), keys, bytes.Equal) {
		return nil
	}
	if err := gossip.CheckKeys(keys); err != nil {
		return err
	}
	content, err := json.Marshal(savedRing{ClusterID: m.ClusterID, Keys: keys})
	if err == nil {
		err = durable.ReplaceFile(filepath.Join(PKIDir(dataDir), ringFile), content, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save gossip keys: %w", err)
	}
	return ring.Set(keys)
}
