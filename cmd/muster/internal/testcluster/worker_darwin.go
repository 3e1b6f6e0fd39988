package testcluster

import "github.com/musterhq/muster/services/apiserver"

// projectWorker returns nil, because a worker's limits need Linux.
func projectWorker() apiserver.ProjectWorker { return nil }
