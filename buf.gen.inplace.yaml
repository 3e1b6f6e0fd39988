version: v2
clean: false
plugins:
  - local: [scripts/tool, protoc-gen-go-vtproto]
    out: proto
    opt:
      - paths=source_relative
      - features=marshal+size+unmarshal_unsafe+pool
      - pool=github.com/musterhq/muster/proto/muster/store/v1.Command
      - pool=github.com/musterhq/muster/proto/muster/store/v1.Transaction
      - pool=github.com/musterhq/muster/proto/muster/store/v1.Operation
      - pool=github.com/musterhq/muster/proto/muster/store/v1.Key
