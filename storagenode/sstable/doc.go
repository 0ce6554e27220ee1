// Package sstable implements the sorted table: an immutable file with consecutive records of one instrument, in
// checksummed blocks. It has an index on time. It needs none on sequence numbers: they have no gaps, so the position of a
// record can be computed.
//
// A table is written under a temporary name, synced and renamed, so a file with a table's name is complete. It is read
// through a memory mapping if the file system has file descriptors, otherwise with ReadAt. No record is returned before
// its checksum was verified. Pages are verified at every read. Before a block is first accessed, the kernel is asked
// for exactly that block, so that it reads no more. For sequential readers it reads ahead, see Table.Read.
//
// # File
//
//	offset size  field
//	     0    r  records, packed as package record does, page by page
//	     r    d  ids, see below
//	   r+d    i  index
//	 r+d+i  256  footer
//
// A page is 32 records; the last one may have fewer. Each page is packed by itself, so that a search unpacks no more
// than it needs. A page that cannot be packed holds the plain records, which its length shows. A block is 512 records.
// The index has the time range of each block.
//
// # Index
//
//	size  content
//	  24  for each block: CRC32C u32, record count u32, minimum time i64, maximum time i64
//	  64  for each group of ids: offset in the section u64, places u32, zero u32, then the
//	      minimum and maximum order, trade and account id, u64 each; 0, 0 for none
//	   8  for each page: CRC32C u32, offset u32
//	   4  for each 4096 bytes of the section of ids, the last one may be fewer: CRC32C u32
//
// The checksums of blocks and pages cover the records before they are packed.
//
// # Ids
//
// Only v0.8 and earlier releases search this section. It is written because they get these files in snapshots, and
// after a rollback.
//
// A group is 32,768 records, or 64 blocks. For each id of each record it has a place (a posting), which points to the
// record:
//
//	size             content
//	4 × buckets + 4  for each bucket the number of places before it; then that of all places
//	4 × places       the places, bucket by bucket, those of a bucket in the order of records:
//	                 record's number in the group u16, fingerprint u16
//
// A group with p places has 2^b buckets, where b is the number of binary digits of p/32 rounded down. So a bucket has
// 16 to 32 places on average. If x is the hash of an id, its bucket is the upper b bits of x, and its fingerprint is
// the lower 16 of the upper 32 bits. A search reads two or three cache lines per group, and has one false positive in
// several thousand groups. Ids rise with time, so their ranges rule out most groups.
//
// The hash of an id is x = (value + kind × 0x9e3779b97f4a7c15), then x = (x ⊕ x≫30) × 0xbf58476d1ce4e5b9, x = (x ⊕
// x≫27) × 0x94d049bb133111eb, x = x ⊕ x≫31.
//
// # Footer, 256 bytes
//
//	offset size  field
//	     0    8  magic "CHTABLE1"
//	     8    2  version, 1; 3 means the same
//	    10    2  footer size, 256
//	    12    2  record size, 128
//	    14    2  block records, 512
//	    16   16  instrument
//	    32    8  first seq
//	    40    8  last seq
//	    48    8  time of the first record, Unix nanoseconds as all times
//	    56    8  time of the last record
//	    64    8  minimum time
//	    72    8  maximum time
//	    80    8  global sequence number of the last record
//	    88    4  chain before: CRC32C of the stream's record bytes before the table
//	    92    4  chain after: the same with the table
//	    96    4  blocks
//	   100    4  groups of ids
//	   104    4  pages of ids, 4096 bytes each
//	   108    4  flags; bit 0: no record is older than the one before it
//	   112    8  offset of the ids
//	   120    8  length of the ids
//	   128    8  offset of the index
//	   136    8  length of the index
//	   144    4  CRC32C of the index
//	   148    4  CRC32C of all records
//	   152   48  minimum and maximum order, trade and account id, u64 each; 0, 0 for none
//	   200   52  zero
//	   252    4  CRC32C of bytes 0–251
//
// All numbers are little-endian.
package sstable
