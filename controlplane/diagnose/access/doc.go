// Package access finds out who can call which API. `postern check`, the console's access table and its first page all
// show this one result. Package finding decides what is wrong with it.
//
// The package decides no request by itself. It chooses requests, and asks the trace behind `postern vpc why` about each
// of them. Those dry runs are the evidence that requests get through. They cannot show that no request does, because
// paths, headers, signers and addresses are countless. A method therefore counts as blocked only if the network lets a
// client reach no endpoint, or if the policies provably refuse everything that arrives there (see opening.go).
//
// [NewSurvey] reads a project, and [Survey.Examine] returns the verdicts for one API. The evidence for each stage is a
// [StageResult], which holds an [Attempt] for each dry run. [Explainer.Trace] judges a single request, for the console's map.
//
// Several goroutines may examine the APIs of one Survey. A StageResult caches its searches of the policies, so only one
// goroutine may use it. Callers must not modify any result.
package access
