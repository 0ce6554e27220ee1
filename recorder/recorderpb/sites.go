// Package recorderpb has the calls between the two writers of a pair, and between sites. Exchanges and sidecars serve them.
package recorderpb

import (
	"bytes"
	"hash/crc32"
)

// ReplicaRefusal is in the message of each call that a replica site has refused.
const ReplicaRefusal = "this site is a replica: send requests to the site that trades"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewSiteRecords returns a message with a copy of whole records, and their checksum.
func NewSiteRecords(records []byte) *SiteRecords {
	return &SiteRecords{Data: bytes.Clone(records), Crc: crc32.Checksum(records, castagnoli)}
}
