package storagenode_test

import (
	"bytes"
	"hash/crc32"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const lakeURL = "s3://history/exchange"

// trimTo returns a request to trim an instrument's records up to seq.
func trimTo(name string, seq uint64) *storagepb.StreamTrim {
	chain := crc32.Checksum(record.SliceBytes(records(name, 1, int(seq))), record.Castagnoli)
	return &storagepb.StreamTrim{Instrument: name, ThroughSeq: seq, Chain: chain, Where: lakeURL}
}

func trim(t *testing.T, m *member, streams ...*storagepb.StreamTrim) error {
	t.Helper()
	_, err := m.admin().Trim(testContext(t), &storagepb.TrimRequest{Streams: streams})
	return err
}

// trimmed waits until every running member has only the records after seq, up to last. Each must also say where the trimmed
// records are, and have deleted the first table.
func (c *cluster) trimmed(name string, seq, last uint64) {
	c.t.Helper()
	want := record.SliceBytes(records(name, seq+1, int(last-seq)))
	for _, m := range c.members {
		if !m.isRunning() {
			continue
		}
		var got []byte
		eventually(c.t, m.id+" has forgotten what was trimmed", func() bool {
			var err error
			_, err = scan(c.t, m, &storagepb.ScanRequest{Instrument: name, FromSeq: seq - 1, Stale: true})
			if e := rpcerr.FromError(err); e == nil || e.Code == storagepb.Code_CODE_UNAVAILABLE {
				return false
			}
			e := wantRefusal(c.t, err, rpcerr.ErrTrimmed)
			if e.FirstSeq != seq+1 || e.Where != lakeURL || e.Instrument != name {
				c.t.Fatalf("%s: %+v", m.id, e)
			}
			got, err = scan(c.t, m, &storagepb.ScanRequest{Instrument: name, FromSeq: seq + 1, Stale: true})
			return err == nil && len(got) >= len(want)
		})
		if !bytes.Equal(got, want) {
			c.t.Fatalf("%s: %d records after seq %d, or others than the %d wanted", m.id, len(got)/record.Size, seq, last-seq)
		}
		eventually(c.t, m.id+" has deleted the first table", func() bool {
			files, err := filepath.Glob(filepath.Join(m.dir, "store-*", "instruments", name, "00000000000000000001-*"))
			return err == nil && len(files) == 0
		})
		st, err := m.query().Instruments(testContext(c.t), &storagepb.InstrumentsRequest{Stale: true})
		if err != nil {
			c.t.Fatal(err)
		}
		whole := trimTo(name, last)
		for _, i := range st.Instruments {
			if i.Instrument == name && (i.TrimmedSeq != seq || i.TrimmedChain != trimTo(name, seq).Chain || i.Where != lakeURL ||
				i.LastSeq != last || i.Chain != whole.Chain || i.MemtableRecords+i.TableRecords != last-seq) {
				c.t.Fatalf("%s: %v", m.id, i)
			}
		}
	}
}

// A trim reaches all members, including one that was down and one that joins later.
func TestRecordsLeaveAllMembers(t *testing.T) {
	long.Scenario(t)
	c := newCluster(t, 3, patient)
	leader := c.leader()
	write(t, leader, "B", 1, 100, 10)
	for epoch := range uint64(3) { // each member has a table that ends with seq 2000
		c.same("A", write(t, c.leader(), "A", 1+epoch, 2000, 100))
		for _, m := range c.members {
			takeSnapshot(t, m)
		}
	}
	leader = c.leader()
	wrong := trimTo("A", 2500)
	wrong.Chain++
	wantRefusal(t, trim(t, leader, trimTo("B", 50), wrong), rpcerr.ErrCorrupt)
	wantRefusal(t, trim(t, leader, trimTo("A", 6001)), rpcerr.ErrInvalid)
	wantRefusal(t, trim(t, c.followers()[0], trimTo("A", 2500)), rpcerr.ErrNotLeader)
	c.same("A", 6000)
	c.same("B", 100)

	away := c.followers()[0]
	away.stop()
	leader = c.leader()
	for range 2 { // the second trim has nothing to do
		if err := trim(t, leader, trimTo("A", 2500), trimTo("B", 100)); err != nil {
			t.Fatal(err)
		}
	}
	c.trimmed("A", 2500, 6000)
	away.restart()
	c.trimmed("A", 2500, 6000)
	c.trimmed("B", 100, 100)

	learner := c.join("m3")
	if _, err := c.leader().admin().AddLearner(testContext(t), &storagepb.AddLearnerRequest{Id: "m3", Address: learner.address}); err != nil {
		t.Fatal(err)
	}
	c.trimmed("A", 2500, 6000)
	if status(t, learner).SnapshotIndex == 0 {
		t.Error("the learner got no snapshot")
	}
	write(t, c.leader(), "A", 4, 100, 100)
	if err := trim(t, c.leader(), trimTo("A", 6100)); err != nil {
		t.Fatal(err)
	}
	c.trimmed("A", 6100, 6100)
	for _, m := range c.members {
		verify(t, m)
	}
}

// verify makes a member check its live store.
func verify(t *testing.T, m *member) {
	t.Helper()
	stream, err := m.admin().Verify(testContext(t), &storagepb.VerifyRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for {
		answer, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if answer.Finding != "" {
			t.Errorf("%s: %s: %s", m.id, answer.File, answer.Finding)
		}
		if answer.Done {
			return
		}
	}
}

// A trim works even on a full disk.
func TestRecordsLeaveAFullDisk(t *testing.T) {
	disk := &fullFS{FS: vfs.Default}
	disk.free.Store(1 << 30)
	c := newCluster(t, 1, func(cfg *replica.Config) {
		cfg.FS, cfg.DiskReserveBytes, cfg.DiskCheckInterval = disk, 1<<20, 5*time.Millisecond
	})
	write(t, c.leader(), "A", 1, 1000, 100)
	disk.free.Store(0)
	eventually(t, "appends are refused", func() bool { return status(t, c.leader()).RefusesAppends != "" })
	if err := trim(t, c.leader(), trimTo("A", 1000)); err != nil {
		t.Fatal(err)
	}
	c.trimmed("A", 1000, 1000)
}

// A log entry changes an instrument once. A second change would look like corruption, and stop every member.
func TestAnInstrumentIsTrimmedTwiceInOneRequest(t *testing.T) {
	c := newCluster(t, 1, patient)
	leader := c.leader()
	write(t, leader, "A", 1, 200, 10)
	wantRefusal(t, trim(t, leader, trimTo("A", 100), trimTo("A", 200)), rpcerr.ErrInvalid)
	c.same("A", 200)
}
