//go:build tools

// Package tools keeps a requirement in go.mod that go mod tidy would drop.
//
// Pebble's error library requires a genproto from before that module was split. The old one has the same packages as
// genproto/googleapis/api, so go mod tidy would fail in a user's module with an ambiguous import.
package tools

import _ "google.golang.org/genproto/protobuf/field_mask" // any package of the module will do
