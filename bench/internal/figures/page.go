package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// page is the benchmark page. Templates call its methods.
type page string

func (p page) section(heading string) string {
	_, rest, _ := strings.Cut(string(p), "\n### "+heading+"\n")
	text, _, _ := strings.Cut(rest, "\n#")
	return text
}

var measuredOn = regexp.MustCompile(`(?m)^Measured \S+ on (.+?) \((\d+ cores)`)

// Machine describes where a section was measured.
func (p page) Machine(heading string) (string, error) {
	m := measuredOn.FindStringSubmatch(p.section(heading))
	if m == nil {
		return "", fmt.Errorf("section %q names no machine", heading)
	}
	return m[1] + ", " + m[2], nil
}

// Row returns the medians, by column, of a section's one table row that has all these cells.
// A row includes the line after it if that starts with an empty cell, as the other system's does.
func (p page) Row(heading string, cells ...string) (map[string]string, error) {
	header, line, err := p.find(heading, cells)
	return medians(header, line), err
}

// Peer is Row for the other system's line.
func (p page) Peer(heading string, cells ...string) (map[string]string, error) {
	header, line, err := p.find(heading, cells)
	_, line, _ = strings.Cut(line, peerLine)
	return medians(header, "| |"+line), err
}

// peerLine stands for the start of the other system's line, once that has been joined to its row.
const peerLine = "\t"

func (p page) find(heading string, cells []string) (header, row string, _ error) {
	found := 0
	for table := range strings.SplitSeq(strings.ReplaceAll(p.section(heading), "|\n| |", "|"+peerLine), "\n\n") {
		lines := strings.Split(strings.TrimSpace(table), "\n")
		for _, line := range lines[1:] {
			if !slices.ContainsFunc(cells, func(c string) bool { return !strings.Contains(line, "| "+c+" |") }) {
				header, row, found = lines[0], line, found+1
			}
		}
	}
	if found != 1 {
		return "", "", fmt.Errorf("section %q has %d rows with the cells %q; name exactly one", heading, found, cells)
	}
	return header, row, nil
}

func medians(header, line string) map[string]string {
	row, columns, cells := map[string]string{}, strings.Split(header, "|"), strings.Split(line, "|")
	for i := range min(len(columns), len(cells)) {
		median, _, _ := strings.Cut(cells[i], " (")
		row[fieldName.Replace(strings.TrimSpace(columns[i]))] = strings.Trim(median, "* ")
	}
	return row
}

// fieldName makes a column's title usable in a template, where a wrong field is an error.
var fieldName = strings.NewReplacer(" ", "_", "/", "_")

// Number returns a figure without its unit.
func (page) Number(figure string) string {
	number, _, _ := strings.Cut(figure, " ")
	return number
}
