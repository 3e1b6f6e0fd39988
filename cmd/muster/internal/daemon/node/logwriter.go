package node

import _ "embed" // for go:embed

// standaloneLogWriter is the binary of agent/logs/writer/standalone. The committed file is empty, and
// scripts/build/log-writer overlays it. After a plain `go install`, the muster binary therefore writes the logs.
//
//go:embed logwriter.gz
var standaloneLogWriter string
