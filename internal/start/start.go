// Package start speeds up startup by suppressing most garbage collection until a command runs. The data
// that packages allocate during initialization stays live anyway, and many commands exit quickly.
//
// The package has almost no imports, so that Go initializes it before most other packages.
package start

import "runtime/debug"

var usual = debug.SetGCPercent(400)

// Over restores normal garbage collection.
func Over() { debug.SetGCPercent(usual) }
