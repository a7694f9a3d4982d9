package policy

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"
)

//go:embed template/*.json
var templateFiles embed.FS

// Template returns a template for the resource policy of a private API: "source-vpc" admits one VPC, and
// "source-vpce" admits one VPC endpoint. The user must replace each placeholder in double braces, including
// the braces. The other placeholders may be replaced with "*".
//
// The AWS console offers only the VPC template. The AWS guide tells readers to put an endpoint ID into it,
// which denies every request, so Postern offers both.
func Template(name string) (string, error) {
	text, err := fs.ReadFile(templateFiles, "template/"+name+".json")
	if err != nil {
		return "", fmt.Errorf("policy template %q is not one of %s", name, strings.Join(TemplateNames(), ", "))
	}
	return string(text), nil
}

// TemplateNames returns the names of all templates.
func TemplateNames() []string {
	files, err := fs.Glob(templateFiles, "template/*.json")
	if err != nil {
		// Only a malformed pattern causes an error, and this pattern is a constant.
		panic(err)
	}
	for i, f := range files {
		files[i] = strings.TrimSuffix(strings.TrimPrefix(f, "template/"), ".json")
	}
	return files
}
