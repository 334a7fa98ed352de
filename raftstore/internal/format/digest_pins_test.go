package format

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
)

// pinnedDigests has the digest of each result type with every field set.
var pinnedDigests = map[reflect.Type]uint64{
	reflect.TypeFor[admission.AcquireResult]():      0xf182c3330ed9fbb9,
	reflect.TypeFor[admission.CancelResult]():       0x3b034ca707020b3a,
	reflect.TypeFor[admission.ConsumerResult]():     0x060c2d0e18a32647,
	reflect.TypeFor[admission.CorrectionResult]():   0x13003831f781d8f6,
	reflect.TypeFor[admission.CreditResult]():       0x5b9e0c61058d391d,
	reflect.TypeFor[admission.DeadResult]():         0x624b5ba9fb4cc43a,
	reflect.TypeFor[admission.LeaseShareResult]():   0xb809c00219791f42,
	reflect.TypeFor[admission.MoveResult]():         0xb0981796c31e9cea,
	reflect.TypeFor[admission.DeleteTenantResult](): 0x588ba801b27afe36,
	reflect.TypeFor[admission.NextDueResult]():      0xd60fab731413cd08,
	reflect.TypeFor[admission.PauseResult]():        0x588ba801b27afe36,
	reflect.TypeFor[admission.PolicyResult]():       0x1176ef2713fb7f40,
	reflect.TypeFor[admission.PublishResult]():      0x0db9a521aea61a56,
	reflect.TypeFor[admission.PutTenantsResult]():   0x469d70ab6fe89085,
	reflect.TypeFor[admission.ReleaseResult]():      0xd195a5866d882729,
	reflect.TypeFor[admission.RenewResult]():        0xf5e79ada7d6d4a1b,
	reflect.TypeFor[admission.ReportResult]():       0x588ba801b27afe36,
	reflect.TypeFor[admission.RevokeResult]():       0x9f4dce7ed48e15ce,
	reflect.TypeFor[admission.RunNowResult]():       0xa9f7ab3045bde848,
	reflect.TypeFor[admission.ScheduleResult]():     0xf3f56c5539b8aeaf,
	reflect.TypeFor[admission.TakeResult]():         0x006b6248bcaa71cc,
	reflect.TypeFor[admission.UnscheduleResult]():   0x5f655e88e48399a3,
	reflect.TypeFor[admission.UpgradeResult]():      0x32aceddf66c14fbf,
	reflect.TypeFor[admission.WaitEnd]():            0x883113cbe8be9196,
}

// The digest hashes field names, so after a rename old and new nodes appear to diverge.
func TestResultDigestsArePinned(t *testing.T) {
	for typ, want := range pinnedDigests {
		result := reflect.New(typ)
		fill(result.Elem())
		if got := digestOf(1, result.Interface()); got != want {
			t.Errorf("%s has digest %#016x, want %#016x. Never remove a field, and keep the name of a renamed one in a digest tag. "+
				"Update the pin only for a new field that stays zero at released feature levels.", typ, got, want)
		}
	}
}

func TestEveryResultTypeIsPinned(t *testing.T) {
	pinned := map[string]bool{}
	for typ := range pinnedDigests {
		pinned[typ.Name()] = true
	}
	files, err := filepath.Glob("../../../admission/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %v, %v", files, err)
	}
	resultType := regexp.MustCompile(`(?m)^type ([A-Z]\w*Result) struct`)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range resultType.FindAllStringSubmatch(string(source), -1) {
			if !pinned[m[1]] {
				t.Errorf("add admission.%s to pinnedDigests", m[1])
			}
		}
	}
}

// fill sets every exported part of v to a non-zero value.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Array:
		fill(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i))
			}
		}
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(7).Convert(v.Type()))
	}
}
