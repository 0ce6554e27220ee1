package journal

import (
	"bytes"
	"maps"
	"os"
	"testing"
)

// A session that can be loaded is the same after its file is rewritten.
func FuzzLoad(f *testing.F) {
	f.Add([]byte(`{"Version":1,"Boot":"a"}
{"Now":{"In":1,"Out":1000,"Cursors":{"1 IF2501":3}}}
{"Sent":{"Kind":"8","Number":2,"Body":"NTg9YQE=","Stream":"1 IF2501","Seq":7}}
{"Note":"1 2 3"}
{"In":2}
{"Out":20`))
	d := &Dir{path: f.TempDir(), boot: "a", log: quiet}
	f.Fuzz(func(t *testing.T, content []byte) {
		file := d.File("one")
		defer file.Remove()
		lines := bytes.Split(content, []byte("\n"))
		for i := 1; i < len(lines); i++ {
			lines[i] = append(sum(lines[i]), lines[i]...)
		}
		if err := os.WriteFile(file.path, bytes.Join(lines, []byte("\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		was := file.Load()
		if was == nil {
			return
		}
		file.Replace(was)
		if now := file.Load(); now == nil || now.In != was.In || now.Out != was.Out || len(now.Sent) != len(was.Sent) || !maps.Equal(now.Cursors, was.Cursors) {
			t.Errorf("%+v became %+v", was, now)
		}
	})
}
