package function

import (
	"cmp"
	"path/filepath"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

// loading is a function whose code fails to load.
type loading struct {
	name string
	// code is the content of the handler's file. files holds further files, by their paths below a directory that also
	// contains task, and site, which stands for this machine's packages.
	code    string
	files   map[string]string
	file    string
	runtime string
	want    ImportFailure
}

func TestNodeImportFailures(t *testing.T) {
	optional.Tool(t, "node")
	checkLoadings(t, "nodejs22.x", "index.js", []loading{
		{name: "missing package", code: `require("absent")`, want: ImportMissing},
		{name: "missing file", code: `require("./absent")`, want: ImportMissing},
		{name: "missing import", code: `import "absent"`, file: "index.mjs", want: ImportMissing},
		{name: "missing handler file", file: "other.js", want: ImportMissing},
		{name: "import in the handler", code: `exports.handler = async () => require("absent")`, want: ImportMissing},
		{name: "missing handler", code: `exports.other = 1`, want: ImportBroken},
		{name: "syntax", code: `exports.handler = (`, want: ImportBroken},
		{name: "syntax in a module", code: `export const handler = (`, file: "index.mjs", want: ImportBroken},
		{name: "syntax of a newer version", code: `exports.handler = (`, runtime: "nodejs98.x", want: ImportVersion},
		{name: "export of a newer version", code: `import {newer} from "node:fs"`, file: "index.mjs", runtime: "nodejs98.x",
			want: ImportVersion},
		{name: "bad JSON", code: `JSON.parse("{")`},
		{name: "exception", code: `throw new Error("Cannot find module 'absent'")`},
		{name: "SDK", code: `require("@aws-sdk/client-absent")`, want: ImportProvided},
		{name: "imported SDK", code: `import "@aws-sdk/client-absent"`, file: "index.mjs", want: ImportProvided},
		{name: "old SDK in an old runtime", code: `require("aws-sdk/absent")`, runtime: "nodejs16.x", want: ImportProvided},
		{name: "old SDK in a new runtime", code: `require("aws-sdk/absent")`, want: ImportMissing},
		{name: "package for a platform", code: `require("@img/absent-linux-x64")`, want: ImportNative},
		{name: "path of Lambda", code: `require("/var/task/lib")`, want: ImportPath},
	})
}

func TestPythonImportFailures(t *testing.T) {
	optional.Tool(t, pythonCommand())
	const works = "\ndef handler(event, context): raise ValueError"
	checkLoadings(t, "python3.0", "index.py", []loading{
		{name: "missing package", code: "import absent", want: ImportMissing},
		{name: "package of this machine", code: "import near" + works, files: map[string]string{"site/near.py": ""}, want: ImportMissing},
		{name: "SDK of this machine", code: "import boto3" + works, files: map[string]string{"site/boto3.py": ""}},
		{name: "missing name", code: "from own import absent", files: map[string]string{"task/own.py": ""}, want: ImportMissing},
		{name: "import in the handler", code: "def handler(event, context): import absent", want: ImportMissing},
		{name: "missing handler", code: "other = 1", want: ImportBroken},
		{name: "syntax", code: "def handler(", want: ImportBroken},
		{name: "syntax of a newer version", code: "def handler(", runtime: "python3.98", want: ImportVersion},
		{name: "exception", code: `raise ImportError("No module named 'absent'")`},
		{name: "SDK", code: "import botocore.absent", want: ImportProvided},
		{name: "newer standard library", code: "from typing import Absent", want: ImportVersion},
		{name: "replacement for this version", code: "import sys\nif sys.version_info > (3,): import absent", want: ImportVersion},
		{name: "fallback", code: "try: import absent\nexcept ImportError: import other", want: ImportVersion},
		{name: "compiled for another version", code: "import fast.core", want: ImportNative,
			files: map[string]string{"task/fast/__init__.py": "", "task/fast/core.cpython-30-aarch64-linux-gnu.so": ""}},
		{name: "path of Lambda", code: "import sys\nsys.path.append('/opt/lib')\nimport absent", want: ImportPath},
	})
}

func checkLoadings(t *testing.T, runtime, file string, all []loading) {
	for _, l := range all {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			writeFile(t, filepath.Join(dir, "task", cmp.Or(l.file, file)), l.code)
			for name, content := range l.files {
				writeFile(t, filepath.Join(dir, filepath.FromSlash(name)), content)
			}
			reports := make(chan Report, 1)
			h := New(Config{
				Command: RuntimeCommand(runtime),
				Dir:     filepath.Join(dir, "task"),
				Handler: "index.handler",
				Done:    func(r Report) { reports <- r },
				Env: []string{
					"AWS_EXECUTION_ENV=AWS_Lambda_" + cmp.Or(l.runtime, runtime),
					"PYTHONPATH=" + filepath.Join(dir, "site"),
					OwnPackagesVariable + "=1",
				},
			})
			defer h.Close()
			if _, err := h.Invoke(t.Context(), Call{Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
			if r := <-reports; r.Import != l.want || r.Failure == nil {
				t.Errorf("got the diagnosis %q for the error %s, want %q", r.Import, r.Failure, l.want)
			}
		})
	}
}
