package feed

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
)

// JSON returns a transaction with the names that its fields have in feed.proto.
func JSON(t *feedpb.Transaction) []byte { return feedwire.AppendTransactionProtoJSON(nil, t) }

// Fields returns the body of an event for people, as " name=value" for each field that is set.
func Fields(e *feedpb.Event) string {
	if a := e.GetAct(); a != nil {
		return ActFields(a)
	}
	var b strings.Builder
	m := e.ProtoReflect()
	if body := m.WhichOneof(m.Descriptor().Oneofs().ByName("body")); body != nil {
		writeFields(&b, m.Get(body).Message())
	}
	if len(e.Fields) > 0 {
		fmt.Fprintf(&b, " fields=%s", quotedFields(e.Fields))
	}
	if len(e.Data) > 0 {
		fmt.Fprintf(&b, " data=%q", e.Data)
	}
	return b.String()
}

// quotedFields escapes all that a terminal might obey, which JSON does not.
func quotedFields(fields map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		pairs = append(pairs, fmt.Sprintf("%q:%q", key, fields[key]))
	}
	return "{" + strings.Join(pairs, ",") + "}"
}

// ActFields is Fields for an act. It quotes the texts, which callers choose.
func ActFields(a *feedpb.Act) string {
	var b strings.Builder
	for _, f := range [][2]string{{"author", a.Author}, {"credential", a.Credential}, {"via", a.Via}, {"reason", a.Reason}} {
		if f[1] != "" {
			fmt.Fprintf(&b, " %s=%q", f[0], f[1])
		}
	}
	return b.String()
}

func writeFields(b *strings.Builder, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch v := m.Get(f); {
		case !m.Has(f):
		case f.IsList() && f.Message() != nil:
			for j := range v.List().Len() {
				writeFields(b, v.List().Get(j).Message())
			}
		case f.Enum() != nil && f.Enum().Values().ByNumber(v.Enum()) != nil:
			values := f.Enum().Values()
			prefix := strings.TrimSuffix(string(values.Get(0).Name()), "UNSPECIFIED")
			fmt.Fprintf(b, " %s=%s", f.Name(), strings.ToLower(strings.TrimPrefix(string(values.ByNumber(v.Enum()).Name()), prefix)))
		case strings.HasSuffix(string(f.Name()), "_text"): // traders and engines choose it
			fmt.Fprintf(b, " %s=%q", f.Name(), v)
		default:
			fmt.Fprintf(b, " %s=%v", f.Name(), v)
		}
	}
}
