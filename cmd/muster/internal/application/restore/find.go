// Package restore returns a target to one restore point. The servers replace the data of all PVCs together. This package adds
// what belongs to that data: the application's revision, its Secrets, or its deleted objects.
package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

// callTimeout exceeds the server's waits for the nodes and for the backup destination.
const callTimeout = 90 * time.Second

// The kinds of targets that are not workloads.
const (
	Application = "application"
	Namespace   = "namespace"
	Claim       = "pvc"
	// Directory is a host path. The servers have no timeline for it.
	Directory = "directory"
)

// kinds has the names of each kind of target. A plural is accepted too.
var kinds = [][]string{
	{Application, "app"}, {Namespace, "ns"}, {Claim, "persistentvolumeclaim"},
	{"deployment", "deploy"}, {"statefulset", "sts"}, {"daemonset", "ds"}, {"cronjob", "cj"},
}

// Query is a target as the user has named it.
type Query struct {
	// Kind is empty for a bare name, which is an application or else a namespace.
	Kind, Name string
	Namespace  string
	// Explicit is true if the user has specified the namespace. Otherwise other namespaces are searched too.
	Explicit bool
}

// Parse reads NAME or KIND/NAME.
func Parse(argument string) (Query, error) {
	kind, name, isQualified := strings.Cut(argument, "/")
	if !isQualified && kind != "" {
		return Query{Name: kind}, nil
	}
	kind = strings.ToLower(kind)
	for _, names := range kinds {
		if name != "" && (slices.Contains(names, kind) || slices.Contains(names, strings.TrimSuffix(kind, "s"))) {
			return Query{Kind: names[0], Name: name}, nil
		}
	}
	return Query{}, fmt.Errorf("expected an application, namespace/NAME, pvc/NAME, a workload such as statefulset/NAME, or an absolute path, got %q", argument)
}

// candidates returns the targets that the query may mean, the most likely first.
func (q Query) candidates() (all []*recoveryv1.Target) {
	namespaces := []string{q.Namespace}
	if !q.Explicit {
		namespaces = append(namespaces, translate.Name(q.Name), "")
	}
	names := []string{q.Name}
	kind := q.Kind
	if kind == "" || kind == Application {
		kind = Application
		names = slices.Compact([]string{q.Name, translate.Name(q.Name)})
	}
	for _, namespace := range slices.Compact(namespaces) {
		for _, name := range names {
			if kind != Namespace {
				all = append(all, &recoveryv1.Target{Namespace: namespace, Kind: kind, Name: name})
			}
		}
	}
	if q.Kind == Namespace || (q.Kind == "" && (!q.Explicit || q.Namespace == q.Name)) {
		all = append(all, &recoveryv1.Target{Namespace: q.Name, Kind: Namespace, Name: q.Name})
	}
	return all
}

// Find returns the restore points of a target, and what may be missing from them.
func Find(ctx context.Context, api *sdk.Client, q Query) (*recoveryv1.Timeline, []*recoveryv1.Gap, error) {
	var gaps []*recoveryv1.Gap
	var denied error
	isAllowed := false
	for _, target := range q.candidates() {
		listed, err := list(ctx, api, target)
		switch timelines := listed.GetTimelines(); {
		case status.Code(err) == codes.PermissionDenied:
			denied = grpccall.Wrap("list the restore points", err)
			continue
		case err != nil:
			return nil, nil, explain("list the restore points", err)
		case len(timelines) == 1:
			return timelines[0], listed.GetGaps(), nil
		case len(timelines) > 1:
			return nil, nil, ambiguous(q.Name, timelines)
		}
		isAllowed = true
		gaps = listed.GetGaps()
	}
	if !isAllowed {
		return nil, nil, denied
	}
	return nil, gaps, fmt.Errorf("%s was not found, and has no restore points: `muster restore --list` shows the applications", q.Name)
}

// Applications returns the applications of a namespace, or of all namespaces, including the deleted applications.
func Applications(ctx context.Context, api *sdk.Client, namespace string) (*recoveryv1.ListMomentsResponse, error) {
	listed, err := list(ctx, api, &recoveryv1.Target{Namespace: namespace, Kind: Application})
	if status.Code(err) == codes.PermissionDenied && namespace == "" {
		return nil, ErrAllDenied
	}
	return listed, explain("list the restore points", err)
}

// BackupsBeforeUpdates returns the backups from before the updates of all applications, which the backup status omits, and
// what may be missing from them. The ID of each is its file.
func BackupsBeforeUpdates(ctx context.Context, api *sdk.Client) (all []*recoveryv1.Moment, _ []*recoveryv1.Gap, _ error) {
	listed, err := Applications(ctx, api, "")
	for _, t := range listed.GetTimelines() {
		for _, m := range t.GetMoments() {
			if m.GetOccasion() != updateOccasion {
				continue
			}
			file, isBackup := strings.CutPrefix(m.GetPoints()[0].GetId(), "backup/")
			if isBackup {
				description := m.GetDescription() + " of " + title(t.GetTarget())
				all = append(all, &recoveryv1.Moment{Id: file, Time: m.GetTime(), Occasion: backupOccasion, Description: description})
			}
		}
	}
	gaps := slices.DeleteFunc(listed.GetGaps(), func(gap *recoveryv1.Gap) bool { return gap.GetSource() != recoveryv1.Source_SOURCE_BACKUP })
	return all, gaps, err
}

// ErrAllDenied means that the user may not list the PVCs of all namespaces.
var ErrAllDenied = errors.New("you may not list the PVCs of all namespaces")

func list(ctx context.Context, api *sdk.Client, target *recoveryv1.Target) (listed *recoveryv1.ListMomentsResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err = grpccall.Retry(ctx, func() (err error) {
		listed, err = recoveryv1.NewRecoveryServiceClient(api.Conn()).ListMoments(ctx, &recoveryv1.ListMomentsRequest{Target: target})
		return err
	})
	return listed, err
}

func explain(operation string, err error) error {
	switch status.Code(err) {
	case codes.OK:
		return nil
	}
	return grpccall.Wrap(operation, err)
}

func ambiguous(name string, timelines []*recoveryv1.Timeline) error {
	var namespaces []string
	for _, t := range timelines {
		namespaces = append(namespaces, t.GetTarget().GetNamespace())
	}
	return fmt.Errorf("%s is in several namespaces: add --namespace with one of %s", name, strings.Join(namespaces, ", "))
}

// Argument returns the arguments that name a target in a command.
func Argument(t *recoveryv1.Target) string {
	switch t.GetKind() {
	case Namespace:
		return Namespace + "/" + t.GetName()
	case Application:
		return t.GetName() + " -n " + t.GetNamespace()
	}
	return t.GetKind() + "/" + t.GetName() + " -n " + t.GetNamespace()
}

// title names a target in a sentence.
func title(t *recoveryv1.Target) string {
	switch t.GetKind() {
	case Namespace, Directory:
		return t.GetKind() + " " + t.GetName()
	case Claim:
		return "PVC " + t.GetName() + " in namespace " + t.GetNamespace()
	}
	return t.GetKind() + " " + t.GetName() + " in namespace " + t.GetNamespace()
}
