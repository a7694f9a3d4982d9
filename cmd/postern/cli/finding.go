package cli

import (
	"io"
	"strings"

	"github.com/posternhq/postern/internal/projectcheck"
)

// PrintFinding prints a finding of `postern check`, and a blank line.
func PrintFinding(w io.Writer, f projectcheck.Finding) {
	label := strings.ToUpper(string(f.Severity))
	if f.Accepted {
		label = "accepted"
	} else if f.Severity == projectcheck.Note {
		label = "note"
	}
	Fprintf(w, "%s %s: %s\n  %s\n", label, f.Kind, f.Subject, f.Cause)
	if f.Fix != "" {
		Fprintf(w, "  Fix: %s\n", f.Fix)
	}
	if f.Command != "" {
		Fprintf(w, "  See: %s\n", f.Command)
	}
	Fprintln(w)
}

// CheckProgress returns a function that reports the progress of a check with several pages.
func CheckProgress(g *Globals) projectcheck.Progress {
	return func(checked, total int) {
		if checked < total {
			Fprintf(g.Stderr, "Checked %d of %d APIs.\n", checked, total)
		}
	}
}
