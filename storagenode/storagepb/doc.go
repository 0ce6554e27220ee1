// Package storagepb holds the messages and services of a storage node.
package storagepb
