version: v2
inputs:
  - directory: .
    paths:
      - exchange/exchangepb
      - feedpb
plugins:
  - local: [go, run, ./gateways/internal/rest/openapi, go, tool, -modfile=tools/generate/go.mod, protoc-gen-openapi]
    out: gateways/web
    strategy: all
    opt:
      - title=Countinghouse
      - version=v1
      - enum_type=string
