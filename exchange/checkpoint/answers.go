package checkpoint

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/countinghouse/countinghouse/exchange/answers"
	pb "github.com/countinghouse/countinghouse/exchange/checkpoint/checkpointpb"
	"github.com/countinghouse/countinghouse/record"
)

// The fields of a pb.Answers. Most of a checkpoint can be these lists, and package proto would measure each value twice.
const (
	listAccount = 1 + iota
	listID
	listOrderID
	listFilled
	listRemaining
	listSeq
	listGlobalSeq
	listRequest
	listStatus
	listTerms // the only one of fixed size
	listInstrument
	listTurnover
	listFees
	listNames
	listAbout // only of cash adjustments
)

// answerLists encodes one pb.Answers at a time.
type answerLists struct {
	to    *pb.Answers // nil between two
	lists [listAbout + 1][]byte
	names map[record.Symbol]uint64 // their positions
	text  []byte                   // the finished messages of a part
}

// answers adds a chunk to a field of w.part.
func (w *writer) answers(to **pb.Answers, chunk []answers.Answer) {
	for i := range chunk {
		if *to == nil {
			w.lists.finish()
			*to = new(pb.Answers)
			w.lists.to = *to
		}
		w.lists.add(&chunk[i])
		w.item()
	}
}

func (l *answerLists) add(a *answers.Answer) {
	name, known := l.names[a.Instrument]
	if !known {
		if l.names == nil {
			l.names = make(map[record.Symbol]uint64)
		}
		name = uint64(len(l.names))
		l.names[a.Instrument] = name
		l.lists[listNames] = protowire.AppendString(protowire.AppendTag(l.lists[listNames], listNames, protowire.BytesType), a.Instrument.String())
	}
	l.put(listAccount, a.Account)
	l.put(listID, a.ID)
	l.put(listOrderID, a.OrderID)
	l.put(listFilled, protowire.EncodeZigZag(a.Filled))
	l.put(listRemaining, uint64(a.Remaining))
	l.put(listSeq, a.Seq)
	l.put(listGlobalSeq, a.GlobalSeq)
	l.put(listRequest, uint64(a.Request))
	l.put(listStatus, uint64(a.Status))
	l.lists[listTerms] = le.AppendUint32(l.lists[listTerms], a.Terms)
	l.put(listInstrument, name)
	l.put(listTurnover, uint64(a.Turnover))
	l.put(listFees, uint64(a.Fees))
	if a.Request == record.TypeCashAdjusted {
		l.put(listAbout, a.About)
	}
}

func (l *answerLists) put(num int, v uint64) {
	for ; v >= 0x80; v >>= 7 {
		l.lists[num] = append(l.lists[num], byte(v)|0x80)
	}
	l.lists[num] = append(l.lists[num], byte(v))
}

// finish gives the message its content, as bytes that package proto only copies.
func (l *answerLists) finish() {
	if l.to == nil {
		return
	}
	text, begin := l.text, len(l.text)
	for num := protowire.Number(listAccount); num < listNames; num++ {
		text = protowire.AppendBytes(protowire.AppendTag(text, num, protowire.BytesType), l.lists[num])
		l.lists[num] = l.lists[num][:0]
	}
	text = append(text, l.lists[listNames]...)
	if about := l.lists[listAbout]; len(about) > 0 {
		text = protowire.AppendBytes(protowire.AppendTag(text, listAbout, protowire.BytesType), about)
		l.lists[listAbout] = about[:0]
	}
	l.to.ProtoReflect().SetUnknown(text[begin:])
	l.to, l.lists[listNames], l.text = nil, l.lists[listNames][:0], text
	clear(l.names)
}

// rowsAtOnce is how many values of each list are decoded before the next list.
const rowsAtOnce = 128

var errLengths = errors.New("the lists have different lengths")

// decodeAnswers appends the answers of a pb.Answers to decoded.
func decodeAnswers(decoded [][]answers.Answer, text []byte) ([][]answers.Answer, error) {
	var f rawFields
	if err := f.all(text); err != nil {
		return nil, err
	}
	names := make([]record.Symbol, len(f[listNames]))
	for i, name := range f[listNames] {
		copy(names[i][:], name)
	}
	var lists [listNames][]byte
	for num := listAccount; num < listNames; num++ {
		lists[num] = f.last(protowire.Number(num))
	}
	about := f.last(listAbout)
	hasAbout := len(about) > 0
	var v [listNames][rowsAtOnce]uint64
	for len(lists[listTerms]) >= 4 {
		rows := min(len(lists[listTerms])/4, rowsAtOnce)
		for num := listAccount; num < listNames; num++ {
			if num != listTerms && !takeVarints(&lists[num], v[num][:rows]) {
				return nil, errLengths
			}
		}
		for i := range rows {
			if v[listInstrument][i] >= uint64(len(names)) {
				return nil, fmt.Errorf("instrument %d of %d", v[listInstrument][i], len(names))
			}
			var a *answers.Answer
			decoded, a = answers.Extend(decoded)
			a.Account, a.ID, a.OrderID = v[listAccount][i], v[listID][i], v[listOrderID][i]
			a.Filled, a.Remaining = protowire.DecodeZigZag(v[listFilled][i]), int64(v[listRemaining][i])
			a.Seq, a.GlobalSeq, a.Instrument = v[listSeq][i], v[listGlobalSeq][i], names[v[listInstrument][i]]
			a.Turnover, a.Fees = int64(v[listTurnover][i]), int64(v[listFees][i])
			a.Request, a.Status, a.Terms = record.Type(v[listRequest][i]), uint8(v[listStatus][i]), le.Uint32(lists[listTerms][4*i:])
			if hasAbout && a.Request == record.TypeCashAdjusted {
				var value [1]uint64
				if !takeVarints(&about, value[:]) {
					return nil, errLengths
				}
				a.About = value[0]
			}
		}
		lists[listTerms] = lists[listTerms][4*rows:]
	}
	for _, rest := range append(lists[:], about) {
		if len(rest) > 0 {
			return nil, errLengths
		}
	}
	return decoded, nil
}

// takeVarints fills values from the start of a list. It reports whether the list had enough.
func takeVarints(from *[]byte, values []uint64) bool {
	list, at := *from, 0
	for i := range values {
		v := uint64(0)
		for shift := uint(0); ; shift += 7 {
			if uint(at) >= uint(len(list)) || shift >= 64 {
				return false
			}
			b := list[at]
			if v, at = v|uint64(b&0x7f)<<shift, at+1; b < 0x80 {
				break
			}
		}
		values[i] = v
	}
	*from = list[at:]
	return true
}
