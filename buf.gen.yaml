version: v2
inputs:
  - directory: .
    paths:
      - feedpb
      - feed/lakepb
      - sidecarpb
      - storagenode
      - recorder
      - exchange
plugins:
  - local: [go, tool, -modfile=tools/generate/go.mod, protoc-gen-go]
    out: .
    opt: paths=source_relative
  - local: [go, tool, -modfile=tools/generate/go.mod, protoc-gen-go-grpc]
    out: .
    opt: paths=source_relative
