package requestclass

// FunctionLimit names the setting that has limited the processes of a function, so that calls had to wait. It is empty if no call
// has waited.
type FunctionLimit string

// These are the settings that limit the processes of a function.
const (
	LimitOfCluster FunctionLimit = "default"
	LimitOfServe   FunctionLimit = "serve"
	LimitReserved  FunctionLimit = "reserved"
	LimitOfFiles   FunctionLimit = "files"
)

// FunctionLimitHeader is set in a response of the Invoke API if any calls had to wait for a process during that invocation. Its
// value is a FunctionLimit. The waiting calls may belong to another function, because the invoked function may depend on that
// one.
const FunctionLimitHeader = "X-Postern-Function-Limit"

var functionSettings = map[FunctionLimit]string{
	LimitOfCluster: "--function-concurrency of postern dev, cluster up or chaos run",
	LimitOfServe:   "--concurrency of postern function serve",
	LimitReserved:  "its reserved concurrency, with aws lambda put-function-concurrency",
	LimitOfFiles:   "the limit on open files (ulimit -Hn), which all functions share",
}

// ParseFunctionLimit returns the limit with a name, or "" for an unknown name.
func ParseFunctionLimit(name string) FunctionLimit {
	if functionSettings[FunctionLimit(name)] == "" {
		return ""
	}
	return FunctionLimit(name)
}

// Setting returns a phrase that names the setting that a user must raise.
func (l FunctionLimit) Setting() string { return functionSettings[l] }

// Warning returns the sentences about the limit for the summary of a run, or "" if no call has waited.
func (l FunctionLimit) Warning() string {
	if l == "" {
		return ""
	}
	return "Calls waited because a function had reached its limit on processes, so the latencies and timeouts are not those of AWS. " +
		"Raise " + l.Setting() + "."
}
