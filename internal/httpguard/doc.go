// Package httpguard protects Postern's HTTP listeners from the web pages that their user visits.
//
// A page can make its browser send requests to any port of the user's machine. The package counters
// three threats:
//
//   - Requests of other sites, which browsers mark with Origin and Sec-Fetch-Site (CheckSite).
//   - DNS rebinding, in which a site points its own name at this machine (CheckHost).
//   - Stored content, such as an uploaded HTML file, that runs with the console's origin (Sandbox).
//
// A listener gets its server from NewServer, and a test in test/arch enforces that. There are two
// exceptions. The control plane's listener serves pages, signed requests and the URLs of functions, so
// package awshttp applies the checks per route. Edges serve users' APIs, and answer browsers as AWS does.
//
// Everything in the package is safe for concurrent use.
package httpguard
