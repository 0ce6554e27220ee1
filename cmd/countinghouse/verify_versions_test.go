package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/samples"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

func TestUnknownVersionIsNoDamage(t *testing.T) {
	long.Scenario(t)
	// All binary formats have their version at offset 8, and their checksum last.
	summed := func(b []byte) []byte {
		b[8] = 9
		return binary.LittleEndian.AppendUint32(b[:len(b)-4], crc32.Checksum(b[:len(b)-4], record.Castagnoli))
	}
	header := func(size int) func([]byte) []byte {
		return func(b []byte) []byte { return summed(b[:size])[:len(b)] }
	}
	sealed := func(b []byte) []byte {
		text, _, _ := bytes.Cut(b, []byte("\ncrc32c "))
		return durable.Seal(regexp.MustCompile(`"(format|version)": 1`).ReplaceAll(text, []byte(`"$1": 9`)))
	}
	listed := func(b []byte) []byte {
		b = bytes.Replace(b[:bytes.LastIndex(b, []byte("crc "))], []byte("snapshot 1"), []byte("snapshot 9"), 1)
		return fmt.Appendf(b, "crc %08x\n", crc32.Checksum(b, record.Castagnoli))
	}
	for pattern, raise := range map[string]func([]byte) []byte{
		"s1-0/IDENTITY":                       sealed,
		"s1-0/RECOVERY":                       sealed,
		"s1-0/snapshots/*/META":               sealed,
		"s1-0/snapshots/*/data/SNAPSHOT":      listed,
		"s1-0/store-*/SHARD":                  summed,
		"s1-0/store-*/instruments/*/MANIFEST": summed,
		"s1-0/store-*/instruments/*/*.sst":    func(b []byte) []byte { summed(b[len(b)-sstable.FooterSize:]); return b },
		"s1-0/wal/*.wal":                      header(128),
		"outbox/control":                      header(256),
		"outbox/segment-*":                    header(36),
		"outbox/cursor-*":                     func(b []byte) []byte { b[8] = 9; return b },
	} {
		t.Run(filepath.Base(pattern), func(t *testing.T) {
			dir := samples.Unpack(t, "f7594b1")
			files, _ := filepath.Glob(filepath.Join(dir, pattern))
			for _, file := range files {
				b, err := os.ReadFile(file)
				if err == nil {
					err = os.WriteFile(file, raise(b), 0o644)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			out, _, err := execute(t, "verify", filepath.Join(dir, "s1-0"), filepath.Join(dir, "outbox"))
			if program.ExitCode(err) != program.ExitUnavailable || !strings.Contains(out, "unknown version") || regexp.MustCompile(`(?i)damaged|corrupt`).MatchString(out) {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
