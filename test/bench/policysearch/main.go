// Policysearch searches for policies that the engine decides slowly. It prints the slowest rows of four tables:
//
//   - single: one operator or element, with one kind of key and one form of value, in 1, 25 and 250 entries.
//   - mixed: random combinations of those entries.
//   - managed: AWS's managed policies, as identity policies.
//   - worst: policies and requests that are designed to be slow, within AWS's size limits.
//
// Each time is the minimum of many short rounds. It is therefore stable on a busy machine, and assumes warm CPU caches.
// Run the command from the repository's root, for example:
//
//	go run ./test/bench/policysearch -only 'StringLike/agent/infix/values/25$' -print
package main

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime/pprof"
	"slices"
	"time"
)

var (
	seed       = flag.Uint64("seed", 1, "seed of the generated policies and requests")
	only       = flag.String("only", "", "measure only the rows whose names match this `regexp`")
	top        = flag.Int("top", 20, "number of rows to print for each table; 0 prints all rows")
	mixtures   = flag.Int("mixtures", 50, "number of random mixtures of each size")
	duration   = flag.Duration("time", 500*time.Microsecond, "measuring time for each row; raise it for a profile")
	printRows  = flag.Bool("print", false, "print each row's policy and requests as JSON lines, without measuring")
	cpuProfile = flag.String("cpuprofile", "", "write a CPU profile to this `file`")
	managed    = flag.String("managed", "controlplane/model/identity/provided.txt.gz",
		"gzip `file` of managed policies, in the default file's format or as JSON: {NAME: {\"document\": POLICY}}")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "policysearch:", err)
		os.Exit(1)
	}
}

func run() error {
	filter, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	provided, err := managedRows(*managed)
	if err != nil {
		return fmt.Errorf("-managed: %w", err)
	}
	if *cpuProfile != "" {
		file, err := os.Create(*cpuProfile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	report := printTable
	if *printRows {
		report = printInputs
	}
	found := false
	for _, rows := range [][]row{singleRows(), mixedRows(*mixtures), provided, worstRows()} {
		rows = slices.DeleteFunc(rows, func(r row) bool { return !filter.MatchString(r.name) })
		if len(rows) == 0 {
			continue
		}
		found = true
		if err := report(rows); err != nil {
			return err
		}
	}
	if !found {
		return fmt.Errorf("no row matches %q; -top 0 without -only lists all rows", *only)
	}
	return nil
}

func printInputs(rows []row) error {
	for _, r := range rows {
		in := r.generate(*seed)
		fmt.Fprintln(os.Stderr, r.name)
		fmt.Printf("%s\n", in.document)
		for _, q := range in.queries {
			if err := json.NewEncoder(os.Stdout).Encode(q); err != nil {
				return err
			}
		}
	}
	return nil
}

func printTable(rows []row) error {
	var results []result
	allocating := 0
	for _, r := range rows {
		measured, err := measure(r, *seed, *duration)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		if measured.allocations > 0 {
			allocating++
		}
		results = append(results, measured)
	}
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.slower(), a.slower()) })
	fmt.Printf("%d rows: median %d ns, 90th percentile %d ns, maximum %d ns; %d rows allocate\n", len(results),
		results[len(results)/2].slower(), results[len(results)/10].slower(), results[0].slower(), allocating)
	// Decisions must not allocate, so rows that allocate come first.
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.allocations, a.allocations) })
	if *top > 0 {
		results = results[:min(*top, len(results))]
	}
	fmt.Printf("%11s %11s %7s %11s %7s  %s\n", "allowed ns", "denied ns", "allocs", "compile µs", "bytes", "row")
	for _, r := range results {
		fmt.Printf("%11s %11s %7.2f %11d %7d  %s\n",
			formatTime(r.allowed), formatTime(r.denied), r.allocations, r.compile.Microseconds(), r.size, r.name)
	}
	fmt.Println()
	return nil
}

func formatTime(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprint(d.Nanoseconds())
}
