package processes

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
)

// startMark is the prefix of the line that is written to a log before each run.
const startMark = "──"

// LogLine is a line that a process has logged.
type LogLine struct {
	Time time.Time `json:"time"`
	// Process is a member, or the supervisor.
	Process string `json:"process"`
	Level   string `json:"level"`
	Message string `json:"message"`
	// Attributes are the rest of the line, as pairs of a name and a value, in its order.
	Attributes [][2]string `json:"attributes,omitempty"`
}

// ParseLine parses a log line. A line that is not the logger's JSON, such as a fatal error or a panic,
// becomes a plain message. It has no timestamp, so it gets the time of the previous line.
func ParseLine(process string, text []byte, before time.Time) LogLine {
	line := LogLine{Time: before, Process: process, Level: "INFO"}
	if mark, ok := strings.CutPrefix(string(text), startMark+" "); ok {
		at, _, _ := strings.Cut(mark, " ")
		if t, err := time.Parse(time.RFC3339Nano, at); err == nil {
			line.Time, line.Message = t, "process starts"
			return line
		}
	}
	fields := json.NewDecoder(bytes.NewReader(text))
	fields.UseNumber()
	if start, err := fields.Token(); err != nil || start != json.Delim('{') {
		line.Level, line.Message = "ERROR", string(text)
		return line
	}
	for fields.More() {
		name, err := fields.Token()
		if err != nil {
			break
		}
		var value any
		if fields.Decode(&value) != nil {
			break
		}
		switch name {
		case "time":
			if t, err := time.Parse(time.RFC3339Nano, fmt.Sprint(value)); err == nil {
				line.Time = t
			}
		case "level":
			line.Level = fmt.Sprint(value)
		case "msg":
			line.Message = fmt.Sprint(value)
		default:
			if text, ok := value.(string); ok {
				line.Attributes = append(line.Attributes, [2]string{fmt.Sprint(name), text})
			} else if text, err := json.Marshal(value); err == nil {
				line.Attributes = append(line.Attributes, [2]string{fmt.Sprint(name), string(text)})
			}
		}
	}
	return line
}

// logReader reads the lines of one log as they come.
type logReader struct {
	process string
	name    string
	file    *os.File
	in      *bufio.Reader
	// offset is the offset up to which the file has been read.
	offset int64
	// partialLine holds an incomplete last line.
	partialLine []byte
	last        time.Time
}

// nextLines returns the lines that are available. The first call returns approximately the given number of last
// lines, or all lines if last is negative.
func (l *logReader) nextLines(last int) (lines []LogLine, err error) {
	if l.file == nil {
		f, err := os.Open(l.name)
		if errors.Is(err, fs.ErrNotExist) {
			// There is no log file, because the process hasn't started yet.
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		l.file, l.in = f, bufio.NewReader(f)
		start, found, err := findTailOffset(f, last)
		if err != nil {
			return nil, err
		}
		if found < last || last < 0 {
			if lines, err = l.readRotated(func(f *os.File) (int64, error) {
				start, _, err := findTailOffset(f, last-found)
				return start, err
			}); err != nil {
				return nil, err
			}
		}
		if err := l.seek(start); err != nil {
			return nil, err
		}
	}
	// A file that is shorter than the read position was rotated. Read the remaining lines from the rotated
	// copy, and then start again at the beginning.
	if info, err := l.file.Stat(); err == nil && info.Size() < l.offset {
		if lines, err = l.readRotated(func(*os.File) (int64, error) { return l.offset, nil }); err != nil {
			return nil, err
		}
		if err := l.seek(0); err != nil {
			return nil, err
		}
	}
	more, err := l.readLines(l.in)
	return append(lines, more...), err
}

func (l *logReader) seek(to int64) error {
	l.offset = to
	_, err := l.file.Seek(to, io.SeekStart)
	l.in.Reset(l.file)
	return err
}

// readRotated returns the lines of the rotated log file, if there is one, from the offset that start returns.
func (l *logReader) readRotated(start func(*os.File) (int64, error)) ([]LogLine, error) {
	f, err := os.Open(l.name + rotatedSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	at, err := start(f)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(at, io.SeekStart); err != nil {
		return nil, err
	}
	return l.readLines(bufio.NewReader(f))
}

// readLines returns the lines up to the end.
func (l *logReader) readLines(in *bufio.Reader) (out []LogLine, err error) {
	for {
		text, err := in.ReadBytes('\n')
		l.offset += int64(len(text))
		l.partialLine = append(l.partialLine, text...)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return out, err
		}
		if whole := bytes.TrimSpace(l.partialLine); len(whole) > 0 {
			line := ParseLine(l.process, whole, l.last)
			l.last = line.Time
			out = append(out, line)
		}
		l.partialLine = nil
	}
}

func (l *logReader) close() {
	if l.file != nil {
		_ = l.file.Close()
	}
}

// findTailOffset returns the offset at which a file's last lines begin, and their number, which is smaller than
// requested if the file is short. If lines is negative, the offset is the start of the file.
func findTailOffset(f *os.File, lines int) (start int64, found int, err error) {
	if lines < 0 {
		return 0, 0, nil
	}
	start, err = f.Seek(0, io.SeekEnd)
	block := make([]byte, 64<<10)
	for start > 0 && err == nil {
		n := min(start, int64(len(block)))
		start -= n
		if _, err = f.ReadAt(block[:n], start); err != nil {
			break
		}
		for i := n - 1; i >= 0; i-- {
			if block[i] != '\n' {
				continue
			}
			// This line break ends the line before the requested lines.
			if found++; found > lines {
				return start + i + 1, lines, nil
			}
		}
	}
	return start, found, err
}

// followInterval is how often the logs are polled in follow mode. The lines of all processes that are found in
// one poll are sorted by time.
const followInterval = 200 * time.Millisecond

// Logs calls take for the log lines of the named processes, or of all processes if none is named, in time
// order. It starts with the given number of last lines, or all lines if last is negative. If follow is set,
// it continues with new lines until ctx is done, including those of processes that are added later.
func Logs(ctx context.Context, dir string, processes []string, last int, follow bool, take func(LogLine)) error {
	readers := map[string]*logReader{}
	defer func() {
		for _, r := range readers {
			r.close()
		}
	}()
	for first := true; ; first = false {
		names, err := filepath.Glob(filepath.Join(dir, logsName, "*.log"))
		if err != nil {
			return err
		}
		var lines []LogLine
		for _, name := range names {
			process := strings.TrimSuffix(filepath.Base(name), ".log")
			if len(processes) > 0 && !slices.Contains(processes, process) {
				continue
			}
			if readers[name] == nil {
				readers[name] = &logReader{process: process, name: name}
			}
			from := last
			if !first {
				// Read the whole log of a process that was added later.
				from = -1
			}
			more, err := readers[name].nextLines(from)
			if err != nil {
				return err
			}
			lines = append(lines, more...)
		}
		slices.SortStableFunc(lines, func(a, b LogLine) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Process, b.Process)) })
		if first && last >= 0 && len(lines) > last {
			lines = lines[len(lines)-last:]
		}
		for _, line := range lines {
			take(line)
		}
		if !follow {
			return nil
		}
		if !sched.Sleep(ctx, followInterval) {
			return nil
		}
	}
}

// lastMessageBytes is how many bytes at the end of a log are searched for the reason why a process exited.
const lastMessageBytes = 16 << 10

// lastLogMessage returns the final message of a process's last run, or "" if it left none.
func lastLogMessage(name string) string {
	f, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > lastMessageBytes {
		_, _ = f.Seek(-lastMessageBytes, io.SeekEnd)
	}
	words := ""
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), "postern: "); ok {
			words = text
		} else if strings.HasPrefix(lines.Text(), "panic: ") || strings.HasPrefix(lines.Text(), "fatal error: ") {
			words = lines.Text()
		} else if strings.HasPrefix(lines.Text(), startMark) {
			words = ""
		}
	}
	return words
}

// searchedLines is how many lines are searched when filtering by level.
const searchedLines = 5000

func (s *Supervisor) queryLogs(ctx context.Context, q supervision.Logged) (any, error) {
	searched := q.Last
	var names []string
	lines := []LogLine{}
	if q.Level > slog.LevelInfo {
		searched = max(q.Last, searchedLines)
	}
	if q.Process != "" {
		names = []string{q.Process}
	}
	err := Logs(ctx, s.cfg.Dir, names, searched, false, func(l LogLine) {
		var level slog.Level
		if level.UnmarshalText([]byte(l.Level)) == nil && level >= q.Level {
			lines = append(lines, l)
		}
	})
	return lines[max(0, len(lines)-q.Last):], err
}
