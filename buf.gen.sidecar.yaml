version: v2
inputs:
  - directory: .
    paths:
      - sidecarpb
      - feedpb
plugins:
  - local: [go, run, ./gateways/internal/rest/openapi, -patch, writer/sidecar/openapi.patch.yaml, go, tool, -modfile=tools/generate/go.mod, protoc-gen-openapi]
    out: writer/sidecar
    strategy: all
    opt:
      - title=Countinghouse storage
      - version=v1
      - enum_type=string
