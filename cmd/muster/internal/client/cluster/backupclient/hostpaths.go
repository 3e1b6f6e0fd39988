package backupclient

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/sdk"
)

// maxNoted limits the host paths that DescribeRisks names for each risk.
const maxNoted = 5

// HostPaths lists host paths for another command's output. A caller who may not list them gets none.
func HostPaths(ctx context.Context, client *sdk.Client, request *backupv1.ListHostPathsRequest) ([]*backupv1.Volume, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	response, err := backupv1.NewBackupServiceClient(client.Conn()).ListHostPaths(ctx, request)
	if err != nil && status.Code(err) != codes.PermissionDenied {
		return nil, grpccall.Wrap("list host paths", err)
	}
	return response.GetHostPaths(), nil
}

// DescribeRisks returns lines about the host paths, which have less protection than volumes, or "". It omits the paths that
// the user has excluded, and failed backups, which are problems.
func DescribeRisks(paths []*backupv1.Volume) string {
	const (
		unprotected = "Unprotected: backups omit the data in these host paths. For the reasons, run `muster backup`."
		pending     = "Not backed up yet: no backup has the data in these host paths. To take one, run `muster backup now`."
		protected   = "No standby: if their node fails, these host paths lose the writes since the last backup. A volume would get a standby."
	)
	return describeIn(backupv1.VolumeState_VOLUME_STATE_UNPROTECTED, unprotected, paths) +
		describeIn(backupv1.VolumeState_VOLUME_STATE_PENDING, pending, paths) +
		describeIn(backupv1.VolumeState_VOLUME_STATE_PROTECTED, protected, paths)
}

// describeIn lists the first few host paths that have a state.
func describeIn(state backupv1.VolumeState, heading string, paths []*backupv1.Volume) string {
	paths = slices.DeleteFunc(slices.Clone(paths), func(v *backupv1.Volume) bool { return v.GetState() != state })
	if len(paths) == 0 {
		return ""
	}
	text := "\n" + heading + "\n"
	for _, v := range paths[:min(len(paths), maxNoted)] {
		text += "  " + withWorkloads(v.GetName(), v) + "\n"
	}
	if more := len(paths) - maxNoted; more > 0 {
		text += fmt.Sprintf("  and %d more\n", more)
	}
	return text
}

// DescribeIncluded returns lines about the host paths that the next backup adds, or "".
func DescribeIncluded(paths []*backupv1.Volume) string {
	if len(paths) == 0 {
		return ""
	}
	text := "Backups will include these host paths. To omit one, run `muster backup host-path exclude PATH`.\n"
	for _, v := range paths {
		text += "  " + printable.Escape(v.GetName())
		if v.GetSize() > 0 {
			text += " (" + bytesize.Format(v.GetSize()) + ")"
		}
		text += "\n"
	}
	return text
}

// DescribeLoss says what the cluster loses with the node of some host paths, or returns "".
func DescribeLoss(paths []*backupv1.Volume) string {
	var lines []string
	for _, v := range paths {
		saved := "no backup"
		if v.GetTaken() != nil {
			saved = "last backup " + instant.Format(v.GetTaken().AsTime().Local())
		} else if len(v.GetWorkloads()) == 0 {
			continue
		}
		lines = append(lines, "  "+withWorkloads(v.GetHostPath(), v)+": "+saved)
	}
	if len(lines) == 0 {
		return ""
	}
	return "The data in these host paths stays on the machine, and does not move with the pods:\n" + strings.Join(lines, "\n") +
		"\nA pod that is limited to this node stays Pending. Any other pod starts on another node without the data."
}

func withWorkloads(name string, v *backupv1.Volume) string {
	if len(v.GetWorkloads()) > 0 {
		name += " (" + strings.Join(v.GetWorkloads(), ", ") + ")"
	}
	return printable.Escape(name)
}

// AcceptHostPath lets pods start on a host path that lacks the data that it had. It
// returns how many objects expected that data. Namespaces come before pods, because new pods inherit their annotation.
func AcceptHostPath(ctx context.Context, client *sdk.Client, path string) (changed int, err error) {
	for _, accept := range []func(context.Context, *sdk.Client, string) (int, error){
		acceptOn[*corev1.Node], acceptOn[*corev1.Namespace], acceptOn[*corev1.PersistentVolume], acceptOn[*corev1.Pod],
	} {
		n, err := accept(ctx, client, path)
		changed += n
		if err != nil {
			return changed, grpccall.Wrap("accept host path", err)
		}
	}
	return changed, nil
}

func acceptOn[T sdk.AnyObject](ctx context.Context, client *sdk.Client, path string) (changed int, err error) {
	page, err := sdk.List[T](ctx, client, sdk.ListOptions{})
	if err != nil {
		return 0, err
	}
	for _, obj := range page.Items {
		all := poddata.ExpectedBy(obj)
		remaining := slices.DeleteFunc(slices.Clone(all), func(e poddata.Expected) bool { return e.Path == path })
		if len(remaining) == len(all) {
			continue
		}
		var value any // nil removes the annotation.
		if len(remaining) > 0 {
			value = poddata.EncodeExpected(remaining)
		}
		patch := map[string]any{"metadata": map[string]any{"annotations": map[string]any{poddata.AnnotationExpected: value}}}
		if _, err := sdk.MergePatch[T](ctx, client, obj.GetNamespace(), obj.GetName(), "", patch); err != nil && !apierrors.IsNotFound(err) {
			return changed, err
		}
		changed++
	}
	return changed, nil
}
