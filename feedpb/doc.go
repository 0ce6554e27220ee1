// Package feedpb is the gRPC protocol of the feed; see feed.proto.
package feedpb
