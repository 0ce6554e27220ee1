package checkpoint

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/checkpoint/checkpointpb"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/record"
)

const entryKey, entryValue = 1, 2 // of any map

// The fields of a pb.Delisted. Every checkpoint has all names that were ever delisted, and package proto handles maps slowly.
const (
	formerSeq = 1 + iota
	formerTickValue
	formerTickSize
	formerDecimals
	formerPair
	formerLongName
)

// appendDelisted adds an entry to a map of pb.Delisted.
func appendDelisted(to []byte, field protowire.Number, sym record.Symbol, f core.Former) []byte {
	value := make([]byte, 0, 64)
	for num, n := range [...]uint64{formerSeq: f.Seq, formerTickValue: uint64(f.TickValue), formerTickSize: uint64(f.TickSize), formerDecimals: uint64(f.Decimals)} {
		if n != 0 {
			value = protowire.AppendVarint(protowire.AppendTag(value, protowire.Number(num), protowire.VarintType), n)
		}
	}
	if f.Paired() {
		pair, _ := proto.Marshal(encodePair(new(f.Pair))) // fails only for text that is not UTF-8, and symbols are ASCII
		value = appendBytes(value, formerPair, pair)
	}
	if f.LongName != "" {
		value = appendBytes(value, formerLongName, []byte(f.LongName))
	}
	entry := appendBytes(make([]byte, 0, 96), entryKey, []byte(sym.String()))
	return appendBytes(to, field, appendBytes(entry, entryValue, value))
}

func appendBytes(to []byte, field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(to, field, protowire.BytesType), value)
}

// decodeAllDelisted decodes the entries of a map of pb.Delisted.
func decodeAllDelisted(entries [][]byte, pace func()) (map[record.Symbol]core.Former, error) {
	all := make(map[record.Symbol]core.Former, len(entries))
	for part := range slices.Chunk(entries, partItems) {
		for _, text := range part {
			sym, f, err := decodeDelisted(text)
			if err != nil {
				return nil, fmt.Errorf("%w: delisted instruments: %w", record.ErrCorrupt, err)
			}
			all[sym] = f
		}
		pace()
	}
	return all, nil
}

// decodeDelisted decodes an entry of a map of pb.Delisted.
func decodeDelisted(entry []byte) (sym record.Symbol, f core.Former, err error) {
	var key, value, pair []byte
	err = eachField(entry, func(num protowire.Number, _ uint64, content []byte) {
		switch num {
		case entryKey:
			key = content
		case entryValue:
			value = content
		}
	})
	if err != nil {
		return sym, f, err
	}
	err = eachField(value, func(num protowire.Number, n uint64, content []byte) {
		switch num {
		case formerSeq:
			f.Seq = n
		case formerTickValue:
			f.TickValue = int64(n)
		case formerTickSize:
			f.TickSize = uint32(n)
		case formerDecimals:
			f.Decimals = uint8(n)
		case formerPair:
			pair = content
		case formerLongName:
			f.LongName = string(content)
		}
	})
	if err == nil && pair != nil {
		var assets pb.Pair
		if err = proto.Unmarshal(pair, &assets); err == nil {
			f.Pair, err = decodePair(&assets)
		}
	}
	if err == nil {
		sym, err = record.MakeSymbol(string(key))
	}
	return sym, f, err
}
