package apigateway

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/file/textfile"
)

// keyRow is one API key in a file. The API Gateway Developer Guide, "API Gateway API key
// file format", describes the columns.
type keyRow struct {
	// record is the number of the row, counted from 1 after the header.
	record                 int
	name, key, description string
	enabled                bool
	plans                  []string
}

// skipped returns AWS's warning about a row that cannot be imported.
func (r keyRow) skipped(err error) string {
	return fmt.Sprintf("Skipped invalid record: %d. %s", r.record, reason(err))
}

// keyColumns maps the lower-case column names of an API key file to their parsers. Other columns are
// ignored.
var keyColumns = map[string]struct {
	shown string
	set   func(r *keyRow, value string) error
}{
	"name":        {"Name", func(r *keyRow, value string) error { r.name = value; return nil }},
	"key":         {"Key", func(r *keyRow, value string) error { r.key = value; return nil }},
	"description": {"Description", func(r *keyRow, value string) error { r.description = value; return nil }},
	"enabled": {"Enabled", func(r *keyRow, value string) error {
		r.enabled = value == "" || strings.EqualFold(value, "true")
		if !r.enabled && !strings.EqualFold(value, "false") {
			return fmt.Errorf("%q must be true or false", value)
		}
		return nil
	}},
	"usageplanids": {"UsagePlanIds", func(r *keyRow, value string) error {
		for id := range strings.SplitSeq(strings.Trim(value, "'"), ",") {
			if id = strings.TrimSpace(id); id != "" && !slices.Contains(r.plans, id) {
				r.plans = append(r.plans, id)
			}
		}
		return nil
	}},
}

// readKeyFile parses a CSV file of API keys. It skips invalid rows and returns a warning for each.
func readKeyFile(data []byte) (rows []keyRow, warnings []string, err error) {
	text, err := textfile.Decode(data)
	if err == nil {
		err = textfile.Check(text)
	}
	if err != nil {
		return nil, nil, apierr.BadRequest("Invalid API key file: %v", err)
	}
	// Spreadsheets end lines with a bare carriage return "for Macintosh".
	r := csv.NewReader(strings.NewReader(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))))
	r.FieldsPerRecord, r.TrimLeadingSpace = -1, true
	header, err := r.Read()
	if errors.Is(err, io.EOF) {
		return nil, nil, apierr.BadRequest("Invalid API key file: it is empty. The first line must name the columns, such as Name,Key")
	}
	if err != nil {
		return nil, nil, errKeyFile(err)
	}
	columns := make([]string, len(header))
	for i, name := range header {
		columns[i] = strings.ToLower(strings.TrimSpace(name))
		if _, known := keyColumns[columns[i]]; known && slices.Contains(columns[:i], columns[i]) {
			return nil, nil, apierr.BadRequest("Invalid API key file: line 1 has the column %s twice", keyColumns[columns[i]].shown)
		}
	}
	for _, required := range []string{"name", "key"} {
		if !slices.Contains(columns, required) {
			return nil, nil, apierr.BadRequest(
				"Invalid API key file: line 1 lacks the column %s. It must name the columns Name and Key, separated by commas",
				keyColumns[required].shown)
		}
	}
	for record := 1; ; record++ {
		fields, err := r.Read()
		if errors.Is(err, io.EOF) {
			if len(rows)+len(warnings) == 0 {
				warnings = []string{"the file has no API keys, only the line that names the columns"}
			}
			return rows, warnings, nil
		}
		if err != nil {
			return nil, nil, errKeyFile(err)
		}
		if !slices.ContainsFunc(fields, func(f string) bool { return strings.TrimSpace(f) != "" }) {
			// Spreadsheet programs often write empty rows.
			continue
		}
		row, err := keyRowOf(columns, fields)
		row.record = record
		if err != nil {
			warnings = append(warnings, row.skipped(err))
			continue
		}
		rows = append(rows, row)
	}
}

func errKeyFile(err error) error {
	if e, ok := errors.AsType[*csv.ParseError](err); ok {
		return apierr.BadRequest("Invalid API key file: line %d, character %d: %v", e.Line, e.Column, e.Err)
	}
	return apierr.BadRequest("Invalid API key file: %v", err)
}

// keyRowOf parses the fields of one line. Missing fields get their default values.
func keyRowOf(columns, fields []string) (keyRow, error) {
	row := keyRow{enabled: true}
	if fields = joinQuoted(fields); len(fields) > len(columns) {
		return row, fmt.Errorf("column %d: there are more fields than columns; a field with commas must be in quotes", len(columns)+1)
	}
	for i, field := range fields {
		column, known := keyColumns[columns[i]]
		if !known {
			continue
		}
		if err := column.set(&row, strings.TrimSpace(field)); err != nil {
			return row, fmt.Errorf("column %s: %w", column.shown, err)
		}
	}
	if row.key == "" {
		return row, errors.New("column Key: the value is missing")
	}
	return row, nil
}

// joinQuoted rejoins a single-quoted list such as 'a,b' that the CSV reader has split. AWS accepts single
// quotes, although CSV does not define them.
func joinQuoted(fields []string) []string {
	var out []string
	for i := 0; i < len(fields); i++ {
		out = append(out, fields[i])
		if !strings.HasPrefix(fields[i], "'") {
			continue
		}
		for end := i; end < len(fields); end++ {
			if f := strings.TrimSpace(fields[end]); strings.HasSuffix(f, "'") && (end > i || len(f) > 1) {
				out[len(out)-1], i = strings.Join(fields[i:end+1], ","), end
				break
			}
		}
	}
	return out
}
