package calibrate

// row identifies a row of the results.
type row struct{ fault, figure string }

// knownDifferences explains the rows that can miss their tolerance.
var knownDifferences = map[row]string{}
