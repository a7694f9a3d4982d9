package sim

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/report"
)

// RunAndWriteResults is like Run, but writes the same files as chaos.Run to a new directory. The argument command is
// the command line that repeats the run.
func RunAndWriteResults(ctx context.Context, cfg Config, out, command string) (*Result, error) {
	if err := CheckSupported(cfg.Experiment); err != nil {
		return nil, err
	}
	if err := os.Mkdir(out, 0o700); err != nil {
		return nil, fmt.Errorf("directory of the results: %w", err)
	}
	record, err := chaos.CreateHistory(out)
	if err != nil {
		return nil, err
	}
	cfg.History = record
	logs := &logFiles{dir: filepath.Join(out, "logs"), files: map[string]*bufio.Writer{}}
	cfg.Log = logs.writerFor
	result, err := Run(ctx, cfg)
	if err := errors.Join(err, logs.close()); err != nil {
		return nil, err
	}
	return result, result.Write(out, report.Input{
		Title: cfg.Experiment.Title, Description: cfg.Experiment.Description, Start: epoch, Command: command, Logs: logs.pathsByProcess(),
	})
}

// logFiles are the log files of the processes.
type logFiles struct {
	dir   string
	files map[string]*bufio.Writer
	open  []io.Closer
	err   error
}

func (l *logFiles) path(name string) string { return filepath.Join(l.dir, name+".log") }

func (l *logFiles) writerFor(name string) io.Writer {
	if w := l.files[name]; w != nil {
		return w
	}
	err := os.MkdirAll(l.dir, 0o700)
	var f *os.File
	if err == nil {
		f, err = os.OpenFile(l.path(name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	}
	if err != nil {
		l.err = errors.Join(l.err, err)
		return io.Discard
	}
	l.open = append(l.open, f)
	l.files[name] = bufio.NewWriter(f)
	return l.files[name]
}

func (l *logFiles) pathsByProcess() map[string]string {
	out := map[string]string{}
	for name := range l.files {
		out[name] = l.path(name)
	}
	return out
}

func (l *logFiles) close() error {
	err := l.err
	for _, w := range l.files {
		err = errors.Join(err, w.Flush())
	}
	for _, f := range l.open {
		err = errors.Join(err, f.Close())
	}
	return err
}
