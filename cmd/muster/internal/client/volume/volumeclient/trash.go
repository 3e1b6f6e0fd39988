package volumeclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// trashTimeout exceeds the server's waits for the nodes.
const trashTimeout = 70 * time.Second

// ErrTrashDenied is the error of ListTrash for a caller without permission.
var ErrTrashDenied = errors.New("you may not list the trash: it requires permission to list PVCs")

// ListTrash returns the entries of a namespace, or of all namespaces if it is empty.
func ListTrash(ctx context.Context, client *sdk.Client, namespace string) (listed *trashv1.ListResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, trashTimeout)
	defer cancel()
	err = grpccall.Retry(ctx, func() (err error) {
		listed, err = trashv1.NewTrashServiceClient(client.Conn()).List(ctx, &trashv1.ListRequest{Namespace: namespace, Captured: true})
		return err
	})
	switch status.Code(err) {
	case codes.OK:
		return listed, nil
	case codes.PermissionDenied:
		return nil, ErrTrashDenied
	}
	return nil, grpccall.Wrap("list the trash", err)
}

// RestoreFromTrash gives an entry's data to the PVC in the request.
func RestoreFromTrash(ctx context.Context, client *sdk.Client, r *trashv1.RestoreRequest) error {
	ctx, cancel := context.WithTimeout(ctx, trashTimeout)
	defer cancel()
	if _, err := trashv1.NewTrashServiceClient(client.Conn()).Restore(ctx, r); err != nil {
		return grpccall.Wrap(fmt.Sprintf("restore PVC %s/%s", r.GetNamespace(), r.GetClaim()), err)
	}
	return nil
}

// PurgeFromTrash deletes an entry's data.
func PurgeFromTrash(ctx context.Context, client *sdk.Client, e *trashv1.Entry) error {
	request := &trashv1.PurgeRequest{Node: e.GetNode(), Id: e.GetId(), Namespace: e.GetClaim().GetNamespace()}
	if _, err := trashv1.NewTrashServiceClient(client.Conn()).Purge(ctx, request); err != nil {
		return grpccall.Wrap("purge "+e.GetId(), err)
	}
	return nil
}

// TrashSelection selects entries of the trash.
type TrashSelection struct {
	// Names are IDs, and names of PVCs in Namespace.
	Names     []string
	Namespace string
	// All selects the PVCs of Namespace that have Labels.
	All    bool
	Labels map[string]string
	// Earlier includes the PVCs of earlier namespaces of that name.
	Earlier bool
}

// Newest returns the entries to restore: for each PVC the newest, and with All only the data of deleted PVCs. A name
// prefers an entry with files, because a StatefulSet replaces a deleted PVC with an empty one.
func (s TrashSelection) Newest(entries []*trashv1.Entry) ([]*trashv1.Entry, error) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e *trashv1.Entry) bool {
		if s.All {
			return e.GetReason() != trashv1.Reason_REASON_DELETED
		}
		return e.GetReason() == trashv1.Reason_REASON_CAPTURED && !slices.Contains(s.Names, e.GetId())
	})
	selected, err := s.Every(entries)
	seen, hasFiles := map[string]bool{}, map[string]bool{}
	for _, e := range selected {
		if !e.GetEmpty() {
			hasFiles[e.GetClaim().GetName()] = true
		}
	}
	return slices.DeleteFunc(selected, func(e *trashv1.Entry) bool {
		if slices.Contains(s.Names, e.GetId()) {
			return false
		}
		if !s.All && e.GetEmpty() && hasFiles[e.GetClaim().GetName()] {
			return true
		}
		older := seen[e.GetClaim().GetName()]
		seen[e.GetClaim().GetName()] = true
		return older
	}), err
}

// Every returns all selected entries. An entry that does not expire may be the only copy of a volume that nobody has
// deleted, so only its ID selects it.
func (s TrashSelection) Every(entries []*trashv1.Entry) (selected []*trashv1.Entry, _ error) {
	found, hint := map[string]bool{}, ": see `muster volume trash list`"
	for _, e := range entries {
		name := e.GetClaim().GetName()
		switch {
		case slices.Contains(s.Names, e.GetId()):
			found[e.GetId()] = true
		case e.GetExpires() == nil, !s.matches(e):
			continue
		case e.GetEarlierNamespace() && !s.Earlier:
			hint = ". An earlier namespace of that name had such data: if it had the same owner, add --earlier-namespace"
			continue
		default:
			found[name] = true
		}
		selected = append(selected, e)
	}
	for _, name := range s.Names {
		if !found[name] {
			return nil, fmt.Errorf("the trash has no ID %s, and no data of a PVC of that name in namespace %s%s", name, s.Namespace, hint)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("the trash has no such data of namespace %s%s", s.Namespace, hint)
	}
	return selected, nil
}

// Unlabelled returns the PVCs of the namespace that Labels cannot select, because their nodes have recorded no labels.
func (s TrashSelection) Unlabelled(entries []*trashv1.Entry) (names []string) {
	if len(s.Labels) == 0 {
		return nil
	}
	s.Labels = nil
	newest, _ := s.Newest(entries) // The error says that there are none.
	for _, e := range newest {
		if len(e.GetClaim().GetLabels()) == 0 {
			names = append(names, e.GetClaim().GetName())
		}
	}
	return names
}

// Lasting returns the IDs of the selected PVCs' entries that do not expire, and that are therefore not selected.
func (s TrashSelection) Lasting(entries []*trashv1.Entry) (ids []string) {
	for _, e := range entries {
		if e.GetExpires() == nil && s.matches(e) && !slices.Contains(s.Names, e.GetId()) {
			ids = append(ids, e.GetId())
		}
	}
	return ids
}

func (s TrashSelection) matches(e *trashv1.Entry) bool {
	claim := e.GetClaim()
	if claim.GetNamespace() != s.Namespace {
		return false
	}
	for key, value := range s.Labels {
		if claim.GetLabels()[key] != value {
			return false
		}
	}
	return s.All || slices.Contains(s.Names, claim.GetName())
}

// PrintTrash writes a table of entries.
func PrintTrash(out io.Writer, entries []*trashv1.Entry, now time.Time) error {
	table := columns.NewWriter(out)
	_, _ = fmt.Fprintln(table, "ID\tNAMESPACE\tPVC\tREASON\tAGE\tEXPIRES\tUSED\tNODE\tVOLUME")
	for _, e := range entries {
		namespace, age, expires, used := e.GetClaim().GetNamespace(), "", "never", ""
		if e.GetEarlierNamespace() {
			namespace += " (earlier)"
		}
		if e.GetTime() != nil {
			age = duration.HumanDuration(max(now.Sub(e.GetTime().AsTime()), 0))
		}
		if e.GetEvicted() {
			expires = "evicted"
		} else if e.GetExpires() != nil {
			expires = duration.HumanDuration(max(e.GetExpires().AsTime().Sub(now), 0))
		}
		if e.GetEmpty() {
			used = "empty"
		} else if e.GetBytes() > 0 {
			used = bytesize.Format(e.GetBytes())
		}
		row := []string{e.GetId(), namespace, e.GetClaim().GetName(), reasonOf(e), age, expires, used, e.GetNode(), e.GetVolume().GetHandle()}
		for i, cell := range row {
			row[i] = cmp.Or(printable.Escape(cell), "-")
		}
		_, _ = fmt.Fprintln(table, strings.Join(row, "\t"))
	}
	return table.Flush()
}

func reasonOf(e *trashv1.Entry) string {
	return map[trashv1.Reason]string{
		trashv1.Reason_REASON_DELETED: "Deleted", trashv1.Reason_REASON_OVERWRITTEN: "Overwritten",
		trashv1.Reason_REASON_ORPHANED: "Orphaned", trashv1.Reason_REASON_SET_ASIDE: "SetAside",
		trashv1.Reason_REASON_CAPTURED: "BeforeUpdate",
	}[e.GetReason()]
}

// TrashPoint returns the value of `muster restore --at` that selects an entry of a node's trash.
func TrashPoint(node, id string) string { return "trash/" + node + "/" + id }

// NoteNewerTrash tells a user who restores a backup of a namespace, or of one of its PVCs, about data in the trash. The
// note is only advice, so errors are ignored.
func NoteNewerTrash(ctx context.Context, client *sdk.Client, out io.Writer, namespace, claim string) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	listed, _ := ListTrash(ctx, client, namespace)
	entries, _ := TrashSelection{Namespace: namespace, All: true, Earlier: true}.Newest(slices.DeleteFunc(listed.GetEntries(), (*trashv1.Entry).GetEmpty))
	for _, e := range entries {
		if name := e.GetClaim().GetName(); !e.GetEvicted() && (claim == "" || claim == name) {
			_, _ = fmt.Fprintln(out, printable.Escape(fmt.Sprintf("Note: the trash has the data that PVC %s had when it was deleted, which may be "+
				"newer than the backup. To use it instead, run: muster restore pvc/%[1]s -n %s --at %s", name, namespace, TrashPoint(e.GetNode(), e.GetId()))))
		}
	}
}
