package tokens

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestEditsKeepTheRestOfTheFile(t *testing.T) {
	one, two := strings.TrimSpace(Line("a", "1")), strings.TrimSpace(Line("b", "2"))
	text, err := Add("f", byteOrderMark+"# top\r\n\r\n"+one+"\r\na cert role=reader\r\n# end", &Entry{Name: "b", Hash: Hash("2")})
	if err != nil {
		t.Fatal(err)
	}
	text, revoked, err := Revoke("f", text+Line("alias", "1"), func(e *Entry) bool { return e.Name == "a" })
	if want := byteOrderMark + "# top\r\n\r\na cert revoked\r\n# end\r\n" + two + "\r\n"; text != want || len(revoked) != 3 || err != nil {
		t.Errorf("got %q, %v, %v, want %q", text, revoked, err, want)
	}
}

func TestAFullFileTakesNoMore(t *testing.T) {
	if _, err := Add("f", strings.Repeat(Line("a", "1"), maxEntries), &Entry{Name: "b"}); err == nil {
		t.Error("the file is now too long for a node to load")
	}
}

// A file that parses is written back with the same meaning, and an edit changes only its entry.
func FuzzParse(f *testing.F) {
	token := strings.TrimSpace(Line("a", "1"))
	for _, seed := range []string{
		"", token, byteOrderMark + "# c\r\n" + token + "\r\n", "a admit_secret", "* cert revoked\n\"Jo \\\"D\\\"\" cert role=reader\n",
		token + " role=worker pool=p tenant=a=b tenant=\"c\" category=d pool_feedback=true expires=2030-01-01T00:00:00.5+02:00\na cert",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Parse("f", text)
		if err != nil {
			if strings.Contains(err.Error(), prefix) {
				t.Fatalf("the error may repeat a token: %v", err)
			}
			return
		}
		var want []string
		for _, e := range s.Entries() {
			again, err := Parse("f", e.String())
			if err != nil || len(again.Entries()) != 1 {
				t.Fatalf("%q does not read back: %v", e, err)
			}
			got := *again.Entries()[0]
			if got.Expires.Equal(e.Expires) {
				got.Expires, got.line = e.Expires, e.line
			}
			if !reflect.DeepEqual(&got, e) {
				t.Fatalf("%q reads back as %q", e, &got)
			}
			want = append(want, e.String())
		}
		added := &Entry{Name: "added", Hash: Hash(New())}
		if text, err = Add("f", text, added); err != nil {
			t.Fatal(err)
		}
		text, revoked, err := Revoke("f", text, func(e *Entry) bool { return e.Hash == added.Hash })
		if err != nil || len(revoked) != 1 {
			t.Fatalf("revoked %v: %v", revoked, err)
		}
		if s, err = Parse("f", text); err != nil || !slices.EqualFunc(s.Entries(), want, func(e *Entry, line string) bool { return e.String() == line }) {
			t.Fatalf("the edits changed other entries: %q, %v", text, err)
		}
	})
}
