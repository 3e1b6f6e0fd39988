// Package jsonrpc serves some of Muster's gRPC methods as JSON over HTTP, for browsers and scripts.
package jsonrpc

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	editv1 "github.com/musterhq/muster/proto/muster/edit/v1"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Methods returns the methods that are served as JSON.
func Methods() []protoreflect.MethodDescriptor {
	var methods []protoreflect.MethodDescriptor
	// add adds the named methods of a file's first service, or all of them.
	add := func(file protoreflect.FileDescriptor, names ...protoreflect.Name) {
		all := file.Services().Get(0).Methods()
		for _, name := range names {
			methods = append(methods, all.ByName(name))
		}
		for i := 0; len(names) == 0 && i < all.Len(); i++ {
			methods = append(methods, all.Get(i))
		}
	}
	add(alertsv1.File_muster_alerts_v1_alerts_proto)
	add(backupv1.File_muster_backup_v1_backup_proto, "GetStatus", "RequestBackup", "Configure", "GetKey", "ConfirmKey")
	add(clusterv1.File_muster_cluster_v1_cluster_proto, "CreateToken", "TransferLeadership")
	add(historyv1.File_muster_history_v1_history_proto)
	add(logsv1.File_muster_logs_v1_logs_proto)
	add(editv1.File_muster_edit_v1_edit_proto)
	add(projectv1.File_muster_project_v1_project_proto)
	add(recoveryv1.File_muster_recovery_v1_recovery_proto)
	add(transferv1.File_muster_transfer_v1_transfer_proto, "Export")
	add(sessionv1.File_muster_session_v1_session_proto)
	add(sessionv1.File_muster_session_v1_user_proto)
	add(viewv1.File_muster_view_v1_cluster_proto)
	add(viewv1.File_muster_view_v1_view_proto)
	return methods
}
