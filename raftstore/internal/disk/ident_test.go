package disk

import "testing"

// reread returns what the directory says.
func (i *Ident) reread(t *testing.T) Identity {
	t.Helper()
	again, known, err := ReadIdent(i.dir)
	if err != nil || !known {
		t.Fatalf("read the identity: %t, %v", known, err)
	}
	return again.id
}

// A node is of one cluster in its life, and what it promised it still knows after a
// crash.
func TestANodeIsOfOneCluster(t *testing.T) {
	for name, begin := range map[string]func(*Ident) error{
		"joins":  func(i *Ident) error { return i.Enter("c1") },
		"founds": (*Ident).Found,
	} {
		i, _, err := ReadIdent(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		if err := i.Change(func(id *Identity) { id.NodeID, id.Standing = "n1-a", Seeking }); err != nil {
			t.Fatal(err)
		}
		if err := begin(i); err != nil {
			t.Fatal(err)
		}
		id := i.Get()
		if id.ClusterID == "" || i.reread(t) != id {
			t.Errorf("%s: it is %+v, and on the disk %+v", name, id, i.reread(t))
		}
		if err := i.Enter("c2"); err == nil {
			t.Errorf("%s: it enters another cluster", name)
		}
		if err := begin(i); err != nil || i.Get() != id {
			t.Errorf("%s: once more it is %+v, %v", name, i.Get(), err)
		}
		if err := i.Settle(); err != nil || i.reread(t).Standing != Member || i.Get().ClusterID != id.ClusterID {
			t.Errorf("%s: with a log it is %+v, %v", name, i.Get(), err)
		}
		if err := i.Found(); err == nil {
			t.Errorf("%s: it founds another cluster", name)
		}
	}
}
