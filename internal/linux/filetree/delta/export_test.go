package delta

import (
	"bytes"
	"io/fs"
	"math"

	"github.com/musterhq/muster/internal/linux/filetree"
)

// InvalidStreams returns streams that have correct checksums and one fault each.
func InvalidStreams() map[string][]byte {
	root := record{kind: kindEntry, entry: filetree.Entry{Path: ".", Mode: fs.ModeDir}}
	file := record{kind: kindEntry, entry: filetree.Entry{Path: "f", Size: 1 << 40}}
	streams := map[string][]byte{"large frame": bytes.Repeat([]byte{0xff}, 8)}
	for name, records := range map[string][]record{
		"no root":            nil,
		"parent path":        {root, {kind: kindEntry, entry: filetree.Entry{Path: "../f"}}},
		"repeated":           {root, file, file},
		"link to nothing":    {root, {kind: kindEntry, entry: filetree.Entry{Path: "g", LinkTo: "f"}}},
		"journal record":     {root, {kind: kindEdit, entry: file.entry}},
		"data for directory": {root, {kind: kindData, length: 1, data: []byte{1}}},
		"beyond the end":     {root, file, {kind: kindHole, offset: 1, length: math.MaxInt64}},
		"overlap":            {root, file, {kind: kindHole, length: 2}, {kind: kindHole, offset: 1, length: 2}},
		"repeated query":     {root, file, {kind: kindQuery, length: 2}, {kind: kindQuery, offset: 1, length: 2}},
		"large query":        {root, file, {kind: kindQuery, length: 1 << 39}},
	} {
		var buf bytes.Buffer
		out := encoder{w: &buf}
		_ = out.write(record{kind: kindVersion, offset: version})
		for _, r := range records {
			_ = out.write(r)
		}
		_ = out.send(record{kind: kindEnd})
		streams[name] = buf.Bytes()
	}
	return streams
}
