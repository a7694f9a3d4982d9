package resource

import (
	"archive/zip"
	"bytes"
	"cmp"
	_ "embed"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/validity"
	"github.com/posternhq/postern/controlplane/template/tree"
)

// These modules are packaged with the inline code of a function.
var (
	//go:embed response.js
	responseJS string
	//go:embed response.py
	responsePython string
)

func permit(s *Step) {
	s.physical = s.ownName()
	s.make("AddPermission", nil)
}

func publishLayer(s *Step) {
	s.make("PublishLayerVersion", values{"Content": tree.Only(tree.Map(s.values["Content"]), "S3Bucket", "S3Key", "S3ObjectVersion")})
}

func removeLayer(s *Step) {
	s.do("DeleteLayerVersion", values{"VersionNumber": s.physical[strings.LastIndex(s.physical, ":")+1:]})
}

func createFunction(s *Step) {
	s.checkInlineCode()
	s.awaitFunction(s.make("CreateFunction", values{"Code": s.code()}))
}

// awaitFunction waits until the function that a response describes is neither being created nor being updated.
func (s *Step) awaitFunction(described Answer) {
	isSettled := func(a Answer) bool { return a.Get("State") != "Pending" && a.Get("LastUpdateStatus") != "InProgress" }
	if isSettled(described) {
		return
	}
	// A step that is repeated after a change of leader must give its writes the same numbers, however often it polls.
	calls := s.calls
	s.await(func() bool { return isSettled(s.read()) })
	s.calls = calls
}

func updateFunction(s *Step) {
	changed := s.changed()
	if s.restoring {
		// The canceled update may still be in progress.
		s.awaitFunction(s.read())
	}
	if slices.Contains(changed, "Code") || slices.Contains(changed, "Runtime") {
		s.checkInlineCode()
	}
	if slices.Contains(changed, "Code") || slices.Contains(changed, "Architectures") {
		architectures := tree.Or(s.values["Architectures"], initial("Architectures", nil))
		s.awaitFunction(s.do("UpdateFunctionCode", tree.Merged(s.code(), values{"Architectures": architectures})))
		s.old = tree.Merged(s.old, values{"Code": s.values["Code"], "Architectures": s.values["Architectures"]})
	}
	s.awaitFunction(s.change("UpdateFunctionConfiguration"))
}

// checkInlineCode fails the step in strict mode if the function's runtime cannot have inline code. Lambda cannot
// apply this rule, because it receives an ordinary archive.
func (s *Step) checkInlineCode() {
	if s.err != nil || tree.Map(s.values["Code"])["ZipFile"] == nil {
		return
	}
	violation := validity.OfInlineCode(s.id, s.text("Runtime"))
	if violation != nil && s.client.Cluster.StaleView().Settings().GetStrict() {
		s.err = apierr.New(apierr.KindInvalid, violation.Code, "%s", violation.Message)
	}
}

// code returns the request members that locate a function's code. Inline code becomes an archive that also
// contains the cfn-response module.
func (s *Step) code() values {
	code, _ := s.values["Code"].(map[string]any)
	// Postern lacks this member, so the service refuses a request that has it.
	key := tree.Only(code, "SourceKMSKeyArn")
	if s.operation.SkipsUnknown {
		s.NoteIdle(tree.Keys(key))
		clear(key)
	}
	source, ok := tree.Text(code["ZipFile"])
	if !ok {
		return tree.Merged(key, tree.Only(code, "S3Bucket", "S3Key", "S3ObjectVersion", "ImageUri"))
	}
	files := [][2]string{{"index.js", source}, {"cfn-response.js", responseJS}}
	if strings.HasPrefix(s.text("Runtime"), "python") {
		files = [][2]string{{"index.py", source}, {"cfnresponse.py", responsePython}}
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for _, file := range files {
		f, err := w.Create(file[0])
		if err == nil {
			_, err = f.Write([]byte(file[1]))
		}
		s.err = cmp.Or(s.err, err)
	}
	s.err = cmp.Or(s.err, w.Close())
	return tree.Merged(key, values{"ZipFile": archive.String()})
}
