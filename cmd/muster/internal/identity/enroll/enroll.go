// Package enroll loads the identity of a node, scheduler or controller manager, or obtains one with a join
// token. Servers also hold the cluster's keys and vote; see package server.
package enroll

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// joinTimeout is how long a machine tries to reach the servers in its join token.
const joinTimeout = 5 * time.Minute

// Kind is what a machine joins as.
type Kind struct {
	// Name, as `muster token create --role` takes it.
	Name string
	Role clusterv1.CertificateRole
	// Pair is the base name of the certificate and key files.
	Pair string
	// Service is the value of join.Membership.Service; empty for a node.
	Service string
	// Identity returns the certificate subject for a member name.
	Identity func(name string) pki.Identity
}

// Request describes the member to enroll.
type Request struct {
	Kind Kind
	// Name defaults to the hostname.
	Name, DataDir string
	// Token is the join token. It is not needed once the directory contains an identity.
	Token string
	// Same is true if this is the machine that joined, even if its hostname has changed.
	Same   bool
	Logger *slog.Logger
	// Revoked is true if the servers are known to reject the certificate.
	Revoked bool
}

// Member is the owner of a data directory.
type Member struct {
	join.Membership
	// DataDir is absolute.
	DataDir string
	KeyPair *pki.KeyPair
}

// Ensure joins the cluster unless the directory already has an identity, and returns the member.
func Ensure(ctx context.Context, r Request) (*Member, error) {
	var err error
	if r.DataDir, err = filepath.Abs(r.DataDir); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	given := r.Name != ""
	if r.Name, err = provision.HostName(r.Name); err != nil {
		return nil, err
	}
	if err := r.joinIfNeeded(ctx); err != nil {
		return nil, err
	}
	m, err := join.LoadMembership(r.DataDir)
	if err != nil {
		return nil, err
	}
	if m.Name != r.Name {
		if r.Name, err = provision.KeepName(r.Kind.Name, r.DataDir, m.Name, r.Name, given, r.Same); err != nil {
			return nil, err
		}
		r.Logger.Info("hostname changed; the member keeps its original name", "member", r.Kind.Name, "name", r.Name)
	}
	pair, err := r.load(r.Name)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: run as the user who owns the directory", err)
	}
	if err != nil {
		remedy := certificates.Rejoin(datadir.Kind(r.Kind.Name), r.Name)
		if pair != nil { // Only the dates are wrong.
			remedy = "check the clock; if it is correct, " + remedy
		}
		return nil, fmt.Errorf("%w: %s", err, remedy)
	}
	return &Member{Membership: m, DataDir: r.DataDir, KeyPair: pair}, nil
}

// joinIfNeeded joins with the token, unless the member has already joined.
func (r Request) joinIfNeeded(ctx context.Context) error {
	m, err := datadir.Read(r.DataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return r.firstJoin(ctx)
	}
	if err == nil {
		err = m.CheckService(r.DataDir, r.Kind.Service)
	}
	switch {
	case err != nil:
		return err
	case m.Kind == datadir.Server:
		return fmt.Errorf("%s belongs to server %s: choose another --data-dir", r.DataDir, m.Name)
	case r.Token != "":
		return r.rejoin(ctx, m.Membership)
	case m.Moving:
		return fmt.Errorf("%s was interrupted while getting a new identity: specify the token again with --join", r.DataDir)
	}
	return nil
}

// firstJoin joins with a directory that has no membership file. It may contain a leftover key.
func (r Request) firstJoin(ctx context.Context) error {
	if r.Token == "" {
		return fmt.Errorf("%s contains no %s identity yet: specify a token with --join (`muster token create --role %s` on a server prints one)", r.DataDir, r.Kind.Name, r.Kind.Name)
	}
	granted, err := r.requestIdentity(ctx, r.Name, join.LoadPrevious(r.DataDir, r.Kind.Pair))
	if err != nil {
		return err
	}
	return r.save(granted)
}

// requestIdentity exchanges the token for an identity.
func (r Request) requestIdentity(ctx context.Context, name string, previous *join.Previous) (*join.Granted, error) {
	token, err := join.ParseToken(r.Token)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	granted, err := join.Join(ctx, join.Request{Token: token, Role: r.Kind.Role, Name: name, Previous: previous, Logger: r.Logger})
	if err != nil {
		return nil, err
	}
	granted.Membership.Service, granted.Membership.Token = r.Kind.Service, token.ID
	return granted, nil
}

func (r Request) save(granted *join.Granted) error {
	if err := granted.KeyPair.Save(join.PKIDir(r.DataDir), r.Kind.Pair); err != nil {
		return err
	}
	// The membership file is written last, and marks the directory as complete.
	return granted.Membership.Save(r.DataDir)
}

// load reads the certificate, which must be the named member's and valid now.
func (r Request) load(name string) (*pki.KeyPair, error) {
	pair, err := join.LoadPair(r.DataDir, r.Kind.Pair)
	if err != nil {
		return nil, fmt.Errorf("the %s's identity is damaged: %w", r.Kind.Name, err)
	}
	if got, want := pair.Identity().User, r.Kind.Identity(name).User; got != want {
		return nil, fmt.Errorf("the certificate in %s belongs to user %q, not user %q", join.PKIDir(r.DataDir), got, want)
	}
	return pair, pair.CheckDates()
}
