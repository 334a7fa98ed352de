// Package envoyimport converts a configuration of envoyproxy/ratelimit (the "reference service") to
// an equivalent admit policy, and reports the settings that have no equivalent.
package envoyimport

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// File is one input: configurations or Kubernetes objects, in one or more documents.
type File struct {
	// Name is the file's name in messages.
	Name string
	Data []byte
}

// Finding is a problem in the input, together with the name of the file that it is in.
type Finding struct {
	File string
	policy.Problem
}

func (f Finding) String() string {
	return fmt.Sprintf("%s:%d:%d: %s", f.File, f.Line, f.Column, f.Message)
}

// Imported is the result of an import.
type Imported struct {
	Policy *admitv1.Policy
	// Lost lists the limits that will be enforced differently or not at all. Notes lists the other
	// differences. Each has at most MaxProblems items.
	Lost, Notes []Finding
	// Omitted counts the findings that did not fit in those lists.
	Omitted int
}

// report collects findings.
type report struct{ out Imported }

func (r *report) lose(at filePosition, format string, args ...any) {
	r.add(&r.out.Lost, at.finding(format, args...))
}

func (r *report) note(at filePosition, format string, args ...any) {
	r.add(&r.out.Notes, at.finding(format, args...))
}

func (r *report) add(to *[]Finding, f Finding) {
	if len(*to) == MaxProblems {
		r.out.Omitted++
	} else if !slices.Contains(*to, f) { // an alias repeats its anchor's findings
		*to = append(*to, f)
	}
}

// Read converts files to a policy with a pool for each domain. It passes on any error that files
// yields. For invalid input it returns a *policy.FileError with the problems of the first invalid
// file, or a plain error if no file has a configuration.
func Read(files iter.Seq2[File, error]) (*Imported, error) {
	var r reader
	for f, err := range files {
		if err != nil {
			return nil, err
		}
		if r.spend(filePosition{f.Name, 1, 1}, len(f.Data)) {
			r.documents(f.Name, string(f.Data), func(root *yaml.Node) { r.document(root, 0) })
		}
		if len(r.errors) > 0 {
			return nil, r.err()
		}
	}
	if len(r.domains) == 0 {
		lines := []string{"found no rate limit configuration: expected a domain with descriptors, or a ConfigMap that has one"}
		for _, f := range slices.Concat(r.out.Lost, r.out.Notes) {
			lines = append(lines, f.String())
		}
		return nil, errors.New(strings.Join(lines, "\n"))
	}
	r.out.Policy = &admitv1.Policy{}
	poolNames, size := names{}, 0
	for _, d := range r.domains {
		poolNames[d.name] = true
	}
	for _, d := range r.domains {
		r.checkUnique(d.descriptors)
		if len(r.errors) > 0 {
			return nil, r.err()
		}
		pool, err := convert(d, poolNames, &r.report)
		if err != nil {
			return nil, err
		}
		r.out.Policy.Pools = append(r.out.Policy.Pools, pool)
		size += proto.Size(pool)
		if size > policy.MaxMessageBytes {
			return nil, fileError(d.at.finding("with domain %q the policy exceeds its limit of %d bytes", d.name, policy.MaxMessageBytes))
		}
	}
	slices.SortStableFunc(r.out.Lost, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line) })
	return &r.out, nil
}

func (r *reader) err() error { return fileError(r.errors...) }

// fileError returns the findings in the file of the first one as a *policy.FileError.
func fileError(findings ...Finding) error {
	var problems []policy.Problem
	for _, f := range findings {
		if f.File == findings[0].File && !slices.Contains(problems, f.Problem) {
			problems = append(problems, f.Problem)
		}
	}
	return policy.NewFileError(findings[0].File, problems)
}
