package sandbox

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Only the call of CDK itself shows where it deploys, because a script may choose the directory, the profile and the
// context. Besides the shim on the PATH, two hooks find that call. Either alone would miss common scripts: npm ci
// replaces the programs in node_modules, and scripts overwrite NODE_OPTIONS to give CDK more memory.
const (
	// insideCDK is a variable that is set once a call has been found, so that the other hooks let it pass.
	insideCDK = "POSTERN_INSIDE_CDK"
	// nodeWord tells the shim that the Node.js process of CDK is waiting to continue.
	nodeWord = "--node"
	// movedSuffix ends the name of a program whose place a hook has taken.
	movedSuffix = ".moved"
)

const nodeHook = `if (/[\\/](aws-)?cdk(\.js)?$/.test(process.argv[1]) && /[\\/]\.?bin[\\/]/.test(process.argv[1]) && !process.env.%[1]s) {
  const [shim, ...words] = %[2]s;
  const { status } = require('child_process').spawnSync(shim, [...words, ...process.argv], { stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(1);
  process.env.%[1]s = '1';
}
`

func (s *Sandbox) hookNode() error {
	command, err := json.Marshal(s.shimCommand(nodeWord))
	if err != nil {
		return err
	}
	file := s.path("cdk-hook.cjs")
	s.env["NODE_OPTIONS"] = strings.TrimSpace(s.env["NODE_OPTIONS"] + " --require=" + strconv.Quote(file))
	return writeFile(file, fmt.Sprintf(nodeHook, insideCDK, command))
}

// hookPackages puts a shim in the place of each copied node_modules/.bin/cdk.
func (s *Sandbox) hookPackages(entries []entry) error {
	for _, e := range entries {
		if !strings.HasSuffix(e.to, "/node_modules/.bin/cdk") {
			continue
		}
		moved := e.to + movedSuffix
		if err := os.Rename(e.to, moved); err != nil {
			return err
		}
		// The script is valid JavaScript too, because some projects pass it to node.
		script := fmt.Sprintf("':' //; %s\nrequire('./%s')", launch(s.shimCommand(moved)...), filepath.Base(moved))
		if err := writeScript(e.to, script); err != nil {
			return err
		}
	}
	return nil
}
