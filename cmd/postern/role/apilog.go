package role

import (
	"fmt"
	"io"
	"os"

	"github.com/posternhq/postern/dataplane/stagelog"
	"github.com/posternhq/postern/internal/file/stall"
)

// apiLogFlags configure a file for the logs of APIs, in addition to postern logs.
type apiLogFlags struct {
	APILog     string `name:"api-log" help:"Append the access and execution logs of APIs to this file, one JSON object per line; - is standard output. A full file is renamed with the suffix .1, replacing the previous one." placeholder:"FILE"`
	APILogSize int    `name:"api-log-size" default:"100" help:"Size in MiB at which the --api-log file is rotated."`
}

// open returns the writer for the logs, or nil if no file is configured.
func (f *apiLogFlags) open(stdout io.Writer) (to io.Writer, end func(), err error) {
	switch {
	case f.APILogSize < 1:
		return nil, nil, fmt.Errorf("--api-log-size %d: must be at least 1", f.APILogSize)
	case f.APILog == "":
		return nil, func() {}, nil
	case f.APILog == "-":
		if stdout == nil {
			stdout = os.Stdout
		}
		return stagelog.Shared(stdout), func() {}, nil
	}
	file, err := stagelog.OpenFile(f.APILog, int64(f.APILogSize)<<20)
	if err != nil {
		return nil, nil, fmt.Errorf("--api-log: %w", err)
	}
	return file, func() { _ = new(stall.Guard).Do(file.Close) }, nil
}
