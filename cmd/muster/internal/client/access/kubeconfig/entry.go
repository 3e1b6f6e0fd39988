package kubeconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"k8s.io/apimachinery/pkg/runtime"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	sdkconfig "github.com/musterhq/muster/sdk/kubeconfig"
)

// Record is what a cluster entry says about the cluster's machines. Except for kubectl's address, it is stored in the
// entry's extension.
type Record struct {
	// Server, ServerName and GRPC are as in Access.
	Server     string   `json:"-"`
	ServerName string   `json:"-"`
	GRPC       []string `json:"grpc"`
	// Members lists, by server name, the addresses in GRPC that are known to belong to that server.
	Members map[string][]string `json:"members,omitempty"`
	// Logins are the SSH logins, by machine name.
	Logins map[string]Login `json:"logins,omitempty"`
}

// Login says how ssh reaches a machine.
type Login struct {
	Destination string `json:"destination"`
	// Arguments are options of ssh, such as -i FILE.
	Arguments []string `json:"arguments,omitempty"`
}

// Entry is a cluster entry that Muster wrote.
type Entry struct {
	Record
	// File defines the entry under Name.
	File, Name string
	// Context is the name of the context through which the entry was read.
	Context string
	// Embedded is true if the context's CA, certificate and key are in the kubeconfig, as Muster writes them, and not
	// in files that it refers to.
	Embedded bool
}

// entryOf returns the cluster entry of a valid context, or nil if Muster did not write the entry.
func entryOf(config *clientcmdapi.Config, contextName string) *Entry {
	context := config.Contexts[contextName]
	cluster, user := config.Clusters[context.Cluster], config.AuthInfos[context.AuthInfo]
	record, ok := recordOf(cluster)
	if !ok {
		return nil
	}
	return &Entry{
		Record: record, File: cluster.LocationOfOrigin, Name: context.Cluster, Context: contextName,
		Embedded: cluster.CertificateAuthority == "" && user.ClientCertificate == "" && user.ClientKey == "",
	}
}

func recordOf(cluster *clientcmdapi.Cluster) (Record, bool) {
	extension, ok := cluster.Extensions[sdkconfig.Extension].(*runtime.Unknown)
	record := Record{Server: cluster.Server, ServerName: cluster.TLSServerName}
	if !ok || json.Unmarshal(extension.Raw, &record) != nil {
		return Record{}, false
	}
	return record, true
}

func (r Record) storeIn(cluster *clientcmdapi.Cluster) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	cluster.Server, cluster.TLSServerName = r.Server, r.ServerName
	if cluster.Extensions == nil {
		cluster.Extensions = map[string]runtime.Object{}
	}
	cluster.Extensions[sdkconfig.Extension] = &runtime.Unknown{Raw: raw, ContentType: runtime.ContentTypeJSON}
	return nil
}

// ErrReadOnly means that a kubeconfig is write-protected.
var ErrReadOnly = errors.New("the file is read-only")

// CheckWritable returns ErrReadOnly for a file that its owner has protected. Replacing a file needs only the
// directory's permission, and root needs none.
func CheckWritable(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Mode().Perm()&0o200 == 0 {
		return ErrReadOnly
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return ErrReadOnly
	}
	return file.Close()
}

// Update changes the entry atomically. change gets the record as it is in the file now.
func (e *Entry) Update(change func(*Record)) error {
	var invalid error
	err := CheckWritable(e.File)
	if err == nil {
		err = edit(e.File, []func(*clientcmdapi.Config){func(config *clientcmdapi.Config) {
			invalid = updateRecord(config.Clusters[e.Name], change)
		}})
	}
	if err := errors.Join(err, invalid); err != nil {
		return fmt.Errorf("update kubeconfig %s: %w", e.File, err)
	}
	return nil
}

func updateRecord(cluster *clientcmdapi.Cluster, change func(*Record)) error {
	if cluster == nil {
		return errors.New("another program has removed the cluster")
	}
	record, ok := recordOf(cluster)
	if !ok {
		return errors.New("another program has replaced the cluster")
	}
	change(&record)
	return record.storeIn(cluster)
}

// Reload reads the entry again, with the user of a.
func (a Access) Reload() (Access, error) {
	if a.Entry == nil {
		return a, nil
	}
	config, err := read(a.Entry.File)
	if err != nil {
		return a, err
	}
	cluster := config.Clusters[a.Entry.Name]
	if cluster == nil {
		return a, fmt.Errorf("kubeconfig %s no longer has the cluster %q", a.Entry.File, a.Entry.Name)
	}
	record, ok := recordOf(cluster)
	if !ok || len(record.GRPC) == 0 {
		return a, nil
	}
	entry := *a.Entry
	entry.Record = record
	a.Entry, a.Server, a.ServerName, a.GRPC = &entry, record.Server, record.ServerName, record.GRPC
	if a.ByToken != nil {
		client := *a.ByToken
		client.Servers = record.GRPC
		a.ByToken = &client
	}
	return a, nil
}
