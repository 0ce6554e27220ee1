package testlog

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Buffer
		found := false
		go func() {
			b.Await(t, "two words")
			found = true
		}()
		for _, s := range []string{"one", "two ", "words"} {
			synctest.Wait()
			if found {
				t.Fatalf("found in %q", b.String())
			}
			if _, err := b.Write([]byte(s)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if !found {
			t.Errorf("not found in %q", b.String())
		}
	})
}

func TestTheOldestIsDropped(t *testing.T) {
	var b Buffer
	for range 3 {
		if _, err := b.Write([]byte(strings.Repeat("x", bytesMax/2+1))); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(b.String()); n > bytesMax+bytesMax/2 {
		t.Errorf("%d bytes are kept", n)
	}
}
