package kubeconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	clientcmdv1 "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/security/pki"
)

// Merged describes the result of Merge.
type Merged struct {
	// Context is the cluster's context, which is now the current one.
	Context string
	// Previous is the context that was current before, if any.
	Previous string
}

// Merge adds a to a kubeconfig and makes it the current context. Other clusters' entries are kept. An
// existing entry for the same cluster and user is updated, and conflicting names get a numeric suffix. A
// missing or empty file ends up as Write would write it.
func Merge(path string, a Access) (Merged, error) {
	merged, err := merge(path, a)
	if err != nil {
		return Merged{}, fmt.Errorf("write kubeconfig %s: %w", path, err)
	}
	return merged, nil
}

func merge(path string, a Access) (Merged, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return Merged{}, err
		}
	case err != nil:
		return Merged{}, err
	case !info.Mode().IsRegular(): // a pipe or a terminal, such as /dev/stdout
		config, err := a.config()
		if err != nil {
			return Merged{}, err
		}
		return Merged{Context: a.Cluster}, clientcmd.WriteToFile(*config, path)
	}
	unlock, err := lock(path)
	if err != nil {
		return Merged{}, err
	}
	defer unlock()
	existing, err := read(path)
	if err != nil {
		return Merged{}, err
	}
	merged := Merged{Previous: existing.CurrentContext}
	if merged.Context, err = a.addTo(existing, path); err != nil {
		return Merged{}, err
	}
	content, err := clientcmd.Write(*existing)
	if err != nil {
		return Merged{}, err
	}
	return merged, durable.RewriteFile(path, content, 0o600)
}

// read reads a file that will be rewritten. It rejects unknown fields, which would be lost.
func read(path string) (*clientcmdapi.Config, error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(bytes.TrimSpace(raw)) == 0) {
		return clientcmdapi.NewConfig(), nil
	}
	if err != nil {
		return nil, err
	}
	err = yaml.UnmarshalStrict(raw, &clientcmdv1.Config{})
	if err == nil {
		var config *clientcmdapi.Config
		if config, err = clientcmd.Load(raw); err == nil {
			return config, nil
		}
	}
	return nil, fmt.Errorf("the existing file is not a valid kubeconfig, so it was not changed; repair it or choose another file: %w", err)
}

// addTo adds a to a config that was read from path, and returns the name of its context.
func (a Access) addTo(config *clientcmdapi.Config, path string) (string, error) {
	own, err := a.config()
	if err != nil {
		return "", err
	}
	known, err := resolved(config, path)
	if err != nil {
		return "", err
	}
	user := a.freeUser(known)
	name := a.freeCluster(known, user)

	cluster := own.Clusters[a.Cluster]
	if old := config.Clusters[name]; old != nil {
		updated := old.DeepCopy()
		updated.CertificateAuthority, updated.CertificateAuthorityData = "", cluster.CertificateAuthorityData
		record, _ := recordOf(old) // Without a record, there are no logins to keep.
		record = Record{Server: a.Server, ServerName: a.ServerName, GRPC: a.GRPC, Logins: record.Logins}
		if err := record.storeIn(updated); err != nil {
			return "", err
		}
		cluster = updated
	}
	config.Clusters[name] = cluster
	config.AuthInfos[user] = own.AuthInfos[a.user()]
	if config.Contexts[name] == nil {
		config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: user}
	}
	config.CurrentContext = name
	return name, nil
}

// resolved returns a copy with absolute file paths.
func resolved(config *clientcmdapi.Config, path string) (*clientcmdapi.Config, error) {
	out := config.DeepCopy()
	for _, c := range out.Clusters {
		c.LocationOfOrigin = path
	}
	for _, u := range out.AuthInfos {
		u.LocationOfOrigin = path
	}
	return out, clientcmd.ResolveLocalPaths(out)
}

// freeUser returns a name for the user entry that does not conflict with another user's.
func (a Access) freeUser(config *clientcmdapi.Config) string {
	free := func(name string) bool {
		user := config.AuthInfos[name]
		return user == nil || a.isUser(user)
	}
	if free(a.user()) {
		return a.user()
	}
	return numbered(a.user()+"@"+a.Cluster, free)
}

// freeCluster returns the name for the cluster and its context.
func (a Access) freeCluster(config *clientcmdapi.Config, user string) string {
	return numbered(a.Cluster, func(name string) bool {
		cluster, context := config.Clusters[name], config.Contexts[name]
		return (cluster == nil || a.isCluster(cluster)) &&
			(context == nil || (context.Cluster == name && context.AuthInfo == user))
	})
}

// isCluster reports whether an entry is the same cluster: one with the same CA.
func (a Access) isCluster(c *clientcmdapi.Cluster) bool {
	ca, err := content(c.CertificateAuthorityData, c.CertificateAuthority)
	return err == nil && pki.Related(ca, a.KeyPair.CAPEM())
}

// isUser reports whether an entry holds nothing but a certificate of the same CA for the
// same user and groups.
func (a Access) isUser(u *clientcmdapi.AuthInfo) bool {
	certificate, err := content(u.ClientCertificateData, u.ClientCertificate)
	if err != nil {
		return false
	}
	key, err := content(u.ClientKeyData, u.ClientKey)
	if err != nil {
		return false
	}
	pair, err := pki.NewKeyPair(certificate, key, a.KeyPair.CAPEM())
	if err != nil || !equality.Semantic.DeepEqual(pair.Identity(), a.KeyPair.Identity()) {
		return false
	}
	rest := u.DeepCopy()
	rest.ClientCertificate, rest.ClientCertificateData, rest.ClientKey, rest.ClientKeyData = "", nil, "", nil
	rest.LocationOfOrigin = ""
	return equality.Semantic.DeepEqual(rest, clientcmdapi.NewAuthInfo())
}

// numbered returns the name, or name-2, name-3 and so on: the first that is free.
func numbered(name string, free func(string) bool) string {
	out := name
	for n := 2; !free(out); n++ {
		out = name + "-" + strconv.Itoa(n)
	}
	return out
}

const (
	lockTimeout       = 5 * time.Second
	lockRetryInterval = 50 * time.Millisecond
	// staleLockAge far exceeds the time to write a file. An older lock was left by a killed process.
	staleLockAge = time.Minute
)

// lock takes the lock file that `kubectl config` uses.
func lock(path string) (unlock func(), err error) {
	name := path + ".lock"
	for end := time.Now().Add(lockTimeout); ; time.Sleep(lockRetryInterval) {
		file, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL, 0)
		if err == nil {
			_ = file.Close()
			return func() { _ = os.Remove(name) }, nil
		}
		if !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		if info, err := os.Stat(name); err == nil && time.Since(info.ModTime()) > staleLockAge {
			_ = os.Remove(name)
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("%s exists: another program is writing the file; if none is, remove %s", name, name)
		}
	}
}
