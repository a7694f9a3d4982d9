package series

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/file/textfile"
)

// These are the names of the files in the directory of a series.
const (
	jsonFile  = "figures.json"
	csvFile   = "figures.csv"
	chartFile = "chart.svg"
)

// writeJSON writes the file that Load reads into a directory.
func (s *Summary) writeJSON(dir string) error {
	text, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, jsonFile), append(text, '\n'), 0o600)
}

// Write writes the summary into a directory, as JSON, as CSV and as a chart.
func (s *Summary) Write(dir string) error {
	var table bytes.Buffer
	err := errors.Join(s.writeJSON(dir), csv.NewWriter(&table).WriteAll(s.records()))
	if len(s.Rows) > 0 {
		charted := s.ChartedRows()[0]
		if s.namedFigure != "" {
			charted = s.Rows[0]
		}
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, chartFile), []byte(s.Chart(charted).String()), 0o600))
	}
	return errors.Join(err, os.WriteFile(filepath.Join(dir, csvFile), table.Bytes(), 0o600))
}

// records returns a heading, and a record for each figure and value.
func (s *Summary) records() [][]string {
	number := func(value float64) string { return strconv.FormatFloat(math.Round(value*1e9)/1e9, 'f', -1, 64) }
	records := [][]string{{"figure", "unit", "value", "median", "min", "max", "runs", "lower_bounds", "failed_runs", "resolution"}}
	for _, row := range s.Rows {
		for _, c := range row.Cells {
			if c.Runs == 0 {
				continue
			}
			failed, _ := s.count(c.Value, evidence.Failed)
			records = append(records, []string{
				withoutFormula(row.Name), string(row.Unit), withoutFormula(c.Value),
				number(c.Median), number(c.Min), number(c.Max),
				strconv.Itoa(c.Runs), strconv.Itoa(c.LowerBounds), strconv.Itoa(failed), number(row.Resolution),
			})
		}
	}
	return records
}

// withoutFormula keeps a spreadsheet from evaluating a user's text.
func withoutFormula(text string) string {
	if strings.IndexAny(text, "=+-@") == 0 {
		return "'" + text
	}
	return text
}

// maxFigures limits the different figures of a baseline.
const maxFigures = 1000

// Load reads an earlier result from its directory, or from a file with its JSON.
func Load(path string) (*Series, error) {
	const advice = "a comparison cannot tell anything from a single run, so name the results of `postern chaos run --repeat 10`"
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, jsonFile)
	}
	text, err := textfile.Read(path)
	if _, isTooLarge := errors.AsType[*textfile.SizeError](err); isTooLarge {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, advice)
	}
	var s Series
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("%s: %w; %s", path, err, advice)
	}
	hasOtherValue := func(run Run) bool { return !slices.Contains(s.Values, run.Value) }
	if len(s.Runs) == 0 || max(len(s.Runs), len(s.Values)) > MaxRuns || slices.ContainsFunc(s.Runs, hasOtherValue) {
		return nil, fmt.Errorf("%s does not hold 1 to %d runs; %s", path, MaxRuns, advice)
	}
	names := map[string]bool{}
	for _, run := range s.Runs {
		for _, reading := range run.Figures {
			names[reading.Name] = true
		}
	}
	if len(names) > maxFigures {
		return nil, fmt.Errorf("%s has more than %d figures", path, maxFigures)
	}
	return &s, nil
}
