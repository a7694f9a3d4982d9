// Package browser finds an installed Chromium-based browser, and returns the options that make it send all
// its traffic through a proxy.
//
// Its functions are pure, apart from the lookups that the caller supplies. The caller starts the browser.
package browser
