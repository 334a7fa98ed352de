package admission

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/admitd/admit/admission/internal/slab"
)

// list returns all jobs by name.
func (s *jobStore) list() (all []*dueJob) {
	for v := range s.from(jobName{}) {
		all = append(all, v.job())
	}
	return all
}

// list returns the tree's jobs in its order.
func (t *jobTree) list() (all []*dueJob) {
	for ref := range t.From(slab.Cursor{}) {
		all = append(all, t.store.job(ref))
	}
	return all
}

// has reports whether the job is in the tree under that key.
func (t *jobTree) has(e *dueJob, key treeKey) bool {
	found, ok := t.firstFrom(slab.Cursor{}, key)
	return ok && found == treeItem{key.at, e.ref}
}

// scramble gives each field below v a random value, which is often its zero. It leaves out the fields that skip names.
func scramble(r *rand.Rand, v reflect.Value, skip string) {
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); !strings.Contains(skip, " "+v.Type().Field(i).Name+" ") {
				scramble(r, reflect.NewAt(f.Type(), unsafe.Pointer(f.UnsafeAddr())).Elem(), skip) //nolint:gosec // the fields are private
			}
		}
	case r.IntN(3) == 0:
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		scramble(r, v.Elem(), skip)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1+r.IntN(keptAttempts), keptAttempts))
		for i := range v.Len() {
			scramble(r, v.Index(i), skip)
		}
	case v.Kind() == reflect.String:
		v.SetString(strings.Repeat("é", []int{1, 2, 256}[r.IntN(3)]))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(int64(r.Uint64()) >> r.IntN(64))
	default:
		v.SetUint(r.Uint64() >> r.IntN(64))
	}
}

// A field that is added to a job fails this test until the record has it.
func TestPackedJobKeepsEveryField(t *testing.T) {
	const notInRecord = " version state queue retry ref kind packed claim rerun "
	var store jobStore
	r, owner := rand.New(rand.NewPCG(11, 3)), &tenant{num: 1, pool: &pool{poolJobs: poolJobs{store: &store}}}
	q := queueName{flow: &flow{tenant: owner}}.placeholder()
	for range 2000 {
		e := &dueJob{state: []jobState{jobQueued, jobDead}[r.IntN(2)], queue: q, retry: &RetryPolicy{MaxAttempts: r.Int32N(3)}}
		scramble(r, reflect.ValueOf(e).Elem(), notInRecord)
		e.kind, _ = store.kinds.Hold(jobKind{owner, e.category})
		e.holdCodes(1)
		store.pack(e)
		if got := store.job(e.ref); !reflect.DeepEqual(got, e) {
			t.Fatalf("unpacked\n%+v\n%+v\n%+v\nwant\n%+v\n%+v\n%+v", got, got.recur, got.extra, e, e.recur, e.extra)
		}
		store.remove(e)
		e.holdCodes(-1)
	}
}
