package policy

import (
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/textfile"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// MaxMessageBytes is the size limit of a policy as the cluster receives it.
const MaxMessageBytes = 256 << 10

// MaxFileBytes is the size limit of a policy file. It leaves room for the largest message in printed form.
const MaxFileBytes = 4 << 20

// maxSeparators bounds the memory for parsing a file: the parser builds up to two nodes for each separator, such
// as a comma or a colon, and has no limit of its own. See checkFileSize. A policy printed as YAML or JSON has at
// most about one separator for each byte of its protobuf message.
const maxSeparators = 300_000

// bulkAdvice returns the fix for a policy with too many tenant overrides: set them as runtime overrides.
func bulkAdvice(pool string) string {
	return `move them to a CSV or JSON Lines file and run "admitctl tenant set ` + pool + ` -f FILE"`
}

// fileTooLarge returns the error for a file that is too large to parse. It can only guess that tenant
// overrides are the cause.
func fileTooLarge(name, problem string) error {
	return NewFileError(name, []Problem{{Line: 1, Column: 1, Message: problem + "; if most of it is tenant overrides, " + bulkAdvice("POOL")}})
}

func tooManyBytes(name, size string) error {
	return fileTooLarge(name, fmt.Sprintf("expected at most %d bytes, got %s", MaxFileBytes, size))
}

// Read returns the content of a policy file; name is what errors call it. It stops at
// MaxFileBytes with a *FileError.
func Read(name string, r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxFileBytes+1))
	if err != nil || len(data) <= MaxFileBytes {
		return data, err
	}
	if file, ok := r.(fs.File); ok {
		if info, err := file.Stat(); err == nil && info.Size() > MaxFileBytes {
			return nil, tooManyBytes(name, strconv.FormatInt(info.Size(), 10))
		}
	}
	return nil, tooManyBytes(name, "more") // a pipe may never end
}

// checkFileSize returns a *FileError for a file that is too large to parse.
func checkFileSize(name string, data []byte) error {
	if len(data) > MaxFileBytes {
		return tooManyBytes(name, strconv.Itoa(len(data)))
	}
	data, n := textfile.Decode(data), 0
	for i, c := range data {
		// A dash inside a word, as in a UUID, starts no list item.
		if strings.IndexByte(",:[{?", c) >= 0 || (c == '-' && (i+1 == len(data) || data[i+1] <= ' ' || data[i+1] > '~')) {
			n++
		}
	}
	if n > maxSeparators {
		return fileTooLarge(name, fmt.Sprintf(`expected at most %d separators (, : [ { ? and a list's "-"), got %d`, maxSeparators, n))
	}
	return nil
}

// Oversize describes a policy that exceeds MaxMessageBytes, with the fix. It returns "" for one that fits.
func Oversize(p *admitv1.Policy) string {
	size := proto.Size(p)
	if size <= MaxMessageBytes {
		return ""
	}
	problem := fmt.Sprintf("has %d bytes as a protobuf message, at most %d are allowed", size, MaxMessageBytes)
	var count, total, most int
	var largest string
	for _, pool := range p.GetPools() {
		overrides := pool.GetTenants().GetOverrides()
		n := proto.Size(&admitv1.Tenants{Overrides: overrides})
		count, total = count+len(overrides), total+n
		if n > most {
			most, largest = n, pool.GetName()
		}
	}
	if total < size/2 {
		return problem + "; remove pools, categories or Envoy rules, or shorten their names"
	}
	return fmt.Sprintf("%s; %d tenant overrides take %d of them: %s", problem, count, total, bulkAdvice(fmt.Sprintf("%.64s", largest)))
}

// Validate converts a policy and returns the rules that it breaks, except for its size. It rewrites the
// amounts in currency units as millionths.
func Validate(p *admitv1.Policy) (admission.Policy, []admission.Violation) {
	inMoney := resolveMoney(p)
	core, violations := FromProto(p)
	violations = slices.Concat(inMoney, violations, core.Validate())
	for i, v := range violations {
		var pool int
		// A violation on the overrides list itself can only mean that it is too long.
		if _, err := fmt.Sscanf(v.Field+"$", "pools[%d].tenants.overrides$", &pool); err == nil {
			violations[i].Message += "; " + bulkAdvice(fmt.Sprintf("%.64s", core.Pools[pool].Name))
		}
	}
	return core, violations
}
