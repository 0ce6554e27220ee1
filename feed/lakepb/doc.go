// Package lakepb is generated from lake.proto.
package lakepb
