package failpoint

import "strings"

// Point is a place where the process can be killed.
type Point struct {
	// Name begins with the package that the point is in.
	Name string
	// What describes the state at the point: the last or the next action.
	What string
}

// points lists all points. One test covers the points that share a prefix.
var points = []Point{
	// Atomically replaced files: identities, snapshot metadata, membership.json, saved backups.
	{"durable/create", "the temporary file is about to be created"},
	{"durable/write", "the new file is created and empty"},
	{"durable/written", "the new file is written and not synced"},
	{"durable/synced", "the new file is synced and has its temporary name"},
	{"durable/renamed", "the new file is renamed, and the rename may not be durable"},
	{"durable/replaced", "the new file and its name are on disk"},

	// A write, from request to response.
	{"replica/write/queued", "a transaction is about to be queued on its member"},
	{"replica/write/forward", "transactions are about to be sent to the leader"},
	{"replica/write/forwarded", "the leader responded, and no caller was notified"},
	{"replica/write/order", "the leader is about to append transactions"},
	{"replica/write/ordered", "transactions are applied at the leader, and no caller was notified"},
	{"replica/apply/begin", "a committed command is about to be applied"},
	{"replica/apply/published", "a command is applied and visible to readers, and no caller was notified"},

	// The Raft log.
	{"replica/log/ahead", "the leader is replicating entries and is about to write them"},
	{"replica/log/append", "entries are about to be appended to the log"},
	{"replica/log/write", "entries are about to be written to a segment"},
	{"replica/log/half-written", "half of the bytes of the entries are written"},
	{"replica/log/written", "entries are written and not synced"},
	{"replica/log/synced", "entries are synced, and the log has not recorded that"},
	{"replica/log/appended", "entries are in the log and the mark is behind them"},
	{"replica/log/marked", "entries are in the log and the mark is right"},
	{"replica/vote/store", "a term or a vote is about to be stored"},
	{"replica/vote/stored", "a term or a vote is stored"},

	// Segments of the log.
	{"replica/segment/sealed", "a segment is full and sealed, and the metadata database is not updated"},
	{"replica/segment/note", "the segment list is about to be written to the metadata database"},
	{"replica/segment/noted", "the metadata database lists a segment whose file does not exist yet"},
	{"replica/segment/made", "a segment file is created and empty"},
	{"replica/segment/remove", "a segment that is no longer listed is about to be removed"},
	{"replica/segment/removed", "a segment was removed"},

	// Log truncation: after a snapshot, on a conflict with the leader, and of the whole log.
	{"replica/cut/begin", "entries covered by a snapshot are about to be truncated"},
	{"replica/cut/done", "entries covered by a snapshot are truncated"},
	{"replica/conflict/begin", "conflicting entries are about to be truncated"},
	{"replica/conflict/marked", "the mark is moved back, and the conflicting entries remain"},
	{"replica/conflict/done", "conflicting entries are truncated, and the leader's are not appended"},
	{"replica/empty/begin", "a leader's snapshot is about to replace all entries"},
	{"replica/empty/marked", "the mark is moved back, and the replaced entries remain"},
	{"replica/empty/done", "a leader's snapshot replaced all entries"},

	// Snapshots, taken locally or sent by the leader.
	{"replica/snapshot/taken", "the state is captured, and nothing is written"},
	{"replica/snapshot/create", "a snapshot directory is about to be created"},
	{"replica/snapshot/created", "a snapshot directory and file are created"},
	{"replica/snapshot/block", "a part of a snapshot is about to be written"},
	{"replica/snapshot/part-synced", "a part of a snapshot is synced"},
	{"replica/snapshot/ended", "all of a snapshot is written, and not all of it synced"},
	{"replica/snapshot/synced", "a snapshot is synced, and not read back"},
	{"replica/snapshot/verified", "a snapshot was read back, and its metadata is not written"},
	{"replica/snapshot/described", "a snapshot is complete and has its temporary name"},
	{"replica/snapshot/renamed", "a snapshot is renamed, and the rename may not be durable"},
	{"replica/snapshot/finished", "a snapshot is the newest one, and surplus snapshots remain"},
	{"replica/snapshot/retire", "an old snapshot is about to be removed"},
	{"replica/snapshot/retired", "an old snapshot has a temporary name, and still exists"},
	{"replica/restore/begin", "a snapshot is about to replace the state"},
	{"replica/restore/done", "a snapshot replaced the state"},

	// Startup.
	{"replica/start/locked", "the data directory is locked and nothing was read"},
	{"replica/start/mark-made", "a new data directory has a mark and no identity"},
	{"replica/start/identified", "the data directory has an identity"},
	{"replica/start/sweep", "a snapshot that was not finished is about to be removed"},
	{"replica/start/snapshot-verified", "the newest snapshot was read"},
	{"replica/start/rotate", "a rotation that a crash interrupted is about to be finished"},
	{"replica/start/rotated", "a rotation that a crash interrupted is finished"},
	{"replica/start/log-opened", "the log is open, and was not read"},
	{"replica/start/log-read", "the log was read"},
	{"replica/start/begun", "the mark of a new log is set"},
	{"replica/start/form", "a new cluster is about to be bootstrapped"},
	{"replica/start/formed", "a new cluster is bootstrapped on disk"},
	{"replica/start/running", "Raft is running"},

	// The feature level.
	{"replica/level/raise", "the data directory is about to be marked as one that needs a higher feature level"},
	{"replica/level/raised", "the data directory says that it needs a higher feature level, and the state is at the lower one"},

	// Members.
	{"replica/members/add", "the leader is about to add a member"},
	{"replica/members/added", "the leader added a member, and no caller was notified"},
	{"replica/members/promote", "the leader is about to promote a member to voter"},
	{"replica/members/promoted", "the leader promoted a member to voter"},
	{"replica/members/remove", "the leader is about to remove a member"},
	{"replica/members/removed", "the leader removed a member, and no caller was notified"},
	{"replica/members/hand-over", "the leader is about to transfer leadership"},

	// Recovery from quorum loss.
	{"replica/recover/copy", "the data is about to be copied"},
	{"replica/recover/copied", "the data is copied"},
	{"replica/recover/epoch", "the data has the next epoch and the old members"},
	{"replica/recover/snapshot", "the recovered state is about to be written"},
	{"replica/recover/alone", "the member is the only one"},

	// Backups.
	{"backup/restore/read", "a backup was read, and no log was created from it"},
	{"backup/restore/made", "a log was created from a backup"},

	// Certificate renewal.
	{"pki/renew/key", "the renewed pair is on disk next to the old pair, whose key is about to be replaced"},
	{"pki/renew/certificate", "the renewed key is on disk, and its certificate is the old one"},

	// A server's directory.
	{"server/init/begin", "a new server's directory is created"},
	{"server/init/admin", "the admin kubeconfig exists"},
	{"server/restore/begin", "a restored server's directory is created under a temporary name"},
	{"server/restore/log", "the restored directory has its log"},
	{"server/restore/identity", "the restored directory has its identity, which does not record the log"},
	{"server/restore/whole", "the restored directory is complete and has its temporary name"},
	{"server/restore/renamed", "the restored directory is renamed, and the rename may not be durable"},
	{"server/recover/data", "the log is recovered, and the identity is not updated"},
	{"server/recover/saved", "the identity has the new epoch"},
	{"server/started", "the log exists, and the identity does not record it"},
	{"server/entered", "the server is a member, and the identity does not record it"},
}

// Points returns the points whose names have the prefix, in table order.
func Points(prefix string) []Point {
	var found []Point
	for _, p := range points {
		if strings.HasPrefix(p.Name, prefix) {
			found = append(found, p)
		}
	}
	return found
}

// What returns the description of a point, or "" for an unknown name.
func What(name string) string {
	for _, p := range points {
		if p.Name == name {
			return p.What
		}
	}
	return ""
}
