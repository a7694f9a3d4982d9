// Package browser finds an installed browser, and returns the options with which it
// does everything through a proxy: Chromium, and the browsers that are made from it.
//
// Its functions are pure but for the lookups that their caller passes. Package main
// starts the browser.
package browser
