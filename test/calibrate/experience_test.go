package calibrate

import (
	"fmt"
	"math"
	"sort"
)

// These are the critical values at which two equal clients differ in one of a thousand comparisons.
const (
	kolmogorovSmirnovLimit = 1.949
	normalLimit            = 3.291
)

// withSlack returns the longest latency that is as good as the given latency. Two correct clients differ by their own work.
func withSlack(milliseconds float64) float64 { return 1.2*milliseconds + 50 }

func areClose(a, b float64) bool { return a <= withSlack(b) && b <= withSlack(a) }

// checkExperience describes the differences between the requests of the lab and of the witness that chance does not explain.
func checkExperience(lab, witness Samples) (differences []string) {
	n, m := float64(len(lab)), float64(len(witness))
	if n == 0 || m == 0 {
		return []string{fmt.Sprintf("the lab has %g requests, and the witness %g", n, m)}
	}
	scale := math.Sqrt(1/n + 1/m)
	distance := max(lead(lab.Latencies(), witness.Latencies()), lead(witness.Latencies(), lab.Latencies()))
	if limit := kolmogorovSmirnovLimit * scale; distance > limit {
		differences = append(differences, fmt.Sprintf("the latencies differ in %.0f%% of the requests, and chance explains %.0f%%",
			100*distance, 100*limit))
	}
	// Kolmogorov-Smirnov is weakest where few or nearly all requests fail, so a test of two proportions covers the failures.
	share := float64(lab.Failures()+witness.Failures()) / (n + m)
	if math.Abs(lab.ErrorPercent()-witness.ErrorPercent())/100 > normalLimit*scale*math.Sqrt(share*(1-share)) {
		differences = append(differences, fmt.Sprintf("%.0f%% of the lab's requests failed, and %.0f%% of the witness's",
			lab.ErrorPercent(), witness.ErrorPercent()))
	}
	return differences
}

// lead returns the largest share of requests by which one client is ahead of another client that gets the slack.
func lead(latencies, others []float64) (largest float64) {
	for i, latency := range latencies {
		asFast := sort.Search(len(others), func(j int) bool { return others[j] > withSlack(latency) })
		largest = max(largest, float64(i+1)/float64(len(latencies))-float64(asFast)/float64(len(others)))
	}
	return largest
}
