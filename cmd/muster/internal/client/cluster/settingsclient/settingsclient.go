// Package settingsclient reads and changes the cluster's settings through the API.
package settingsclient

import (
	"context"
	"fmt"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/floor"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/userfile"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// maxFile limits a file whose content is a setting, so that all settings fit into one object.
	maxFile = 256 << 10
	// maxAttempts limits the retries after concurrent changes.
	maxAttempts = 5
	// applyTime is how long a server usually needs to apply a change.
	applyTime = time.Second
)

// ReadFile returns the value of a setting that names a file. An empty path has an empty value.
func ReadFile(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return "", err
	case !info.Mode().IsRegular(): // A pipe can be read only once.
		return "", fmt.Errorf("%s is not a regular file", path)
	case info.Size() > maxFile:
		return "", fmt.Errorf("%s is larger than the limit of %d KiB", path, maxFile>>10)
	}
	content, err := userfile.Read(path)
	return string(content), err
}

// Read returns the stored settings. It fails below level.Floor.
func Read(ctx context.Context, client *sdk.Client) (settings.Stored, error) {
	list, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil {
		return settings.Stored{}, grpccall.Wrap("list members", err)
	}
	if err := floor.Check(ctx, client); err != nil {
		return settings.Stored{}, err
	}
	var members []string
	for _, member := range list.GetMembers() {
		members = append(members, member.GetId())
	}
	set, files, err := read(ctx, client)
	return settings.Read(set, files).Among(members), err
}

// Change is Update for a command. It returns the settings after the servers have had time to report a failure.
func Change(ctx context.Context, client *sdk.Client, set settings.Values, unset []string) (settings.Stored, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	if _, err := Read(ctx, client); err != nil {
		return settings.Stored{}, err
	}
	if err := Update(ctx, client, set, unset); err != nil {
		return settings.Stored{}, fmt.Errorf("change the cluster's settings: %w", err)
	}
	wait.Sleep(ctx, applyTime)
	return Read(ctx, client)
}

func read(ctx context.Context, client *sdk.Client) (set, files settings.Objects, err error) {
	set, err = get(ctx, client, settings.Name)
	if err != nil {
		return set, files, err
	}
	files, err = get(ctx, client, settings.FilesName)
	return set, files, err
}

func get(ctx context.Context, client *sdk.Client, name string) (objects settings.Objects, err error) {
	objects.ConfigMap, err = sdk.Get[*corev1.ConfigMap](ctx, client, settings.Namespace, name)
	if err != nil && !apierrors.IsNotFound(err) {
		return objects, fmt.Errorf("read the cluster's settings: %w", err)
	}
	objects.Secret, err = sdk.Get[*corev1.Secret](ctx, client, settings.Namespace, name)
	if err != nil && !apierrors.IsNotFound(err) {
		return objects, fmt.Errorf("read the cluster's settings: %w", err)
	}
	return objects, nil
}

// Update sets and unsets settings in one transaction. The value of a key that names a file is the file's content. The
// cluster must have reached level.Floor.
func Update(ctx context.Context, client *sdk.Client, set settings.Values, unset []string) (err error) {
	for range maxAttempts {
		err = update(ctx, client, set, unset)
		if !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
			break
		}
	}
	return err
}

func update(ctx context.Context, client *sdk.Client, set settings.Values, unset []string) error {
	own, files, err := read(ctx, client)
	if err != nil {
		return err
	}
	var tx sdk.Transaction
	for _, obj := range settings.Update(own, files, set, unset) {
		if obj.GetResourceVersion() == "" {
			tx.Create(obj)
		} else {
			tx.Update(obj)
		}
	}
	if tx.Len() == 0 {
		return nil
	}
	_, err = tx.Commit(ctx, client)
	return err
}
