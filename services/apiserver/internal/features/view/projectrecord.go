package view

import (
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

// describeRecord returns nil if an application has no record that the caller may list. deployer is nil unless the caller
// sees a source that deploys the application.
func (f *projectFinder) describeRecord(key project.Key, deployer *source) *viewv1.ApplicationRecord {
	it := findItem(f.snap.records(deployedRecords, key.Namespace), key.RecordName())
	if it == nil {
		return nil
	}
	record := parsed(it, project.RecordOf).Page
	isAbandoned := record.Source != nil && deployer == nil && f.snap.mayList("configmaps", record.Source.Namespace)
	if isAbandoned {
		return &viewv1.ApplicationRecord{Revisions: record.Revisions}
	}
	return record
}
