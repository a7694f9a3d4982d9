package clientenv

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pattern"
)

const defaultProfile = "default"

// CredentialsFile returns the content of a credentials file whose default profile has an access key.
func CredentialsFile(id, secret string) []byte {
	return fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", id, secret)
}

// ReadFiles returns the content of the user's files of settings and credentials.
func (e Variables) ReadFiles() (texts []string) {
	for _, path := range []string{
		cmp.Or(e["AWS_CONFIG_FILE"], "~/.aws/config"), cmp.Or(e["AWS_SHARED_CREDENTIALS_FILE"], "~/.aws/credentials"),
	} {
		if rest, found := strings.CutPrefix(path, "~/"); found {
			path = filepath.Join(e.Home(), rest)
		}
		// The file need not exist.
		text, _ := textfile.Read(path)
		texts = append(texts, string(text))
	}
	return texts
}

// Profiles maps the names of profiles to their settings.
type Profiles map[string]map[string]string

// ReadProfiles returns the profiles in the user's files.
func (e Variables) ReadProfiles() Profiles {
	found := Profiles{}
	for _, text := range e.ReadFiles() {
		found.parse(text)
	}
	return found
}

// SelectedRegion returns the region of the variables or else of the selected profile, or "".
func (e Variables) SelectedRegion() string {
	return cmp.Or(e.Region(), e.ReadProfiles()[e.Profile()]["region"])
}

var settingLine = pattern.Lazy(`^(\w+)\s*[=:]\s*(.*?)(\s+[#;].*)?$`)

// ParseSetting returns the setting on a line, with its name in lower case. The name is empty for any other line.
func ParseSetting(line string) (name, value string) {
	setting := settingLine().FindStringSubmatch(strings.TrimSpace(line))
	if setting == nil {
		return "", ""
	}
	return strings.ToLower(setting[1]), setting[2]
}

func (p Profiles) parse(text string) {
	var current map[string]string
	for line := range strings.Lines(text) {
		if name, value := ParseSetting(line); name != "" && current != nil {
			current[name] = value
		}
		name, isHeader := ParseHeader(line)
		if !isHeader {
			continue
		}
		if name == "" {
			current = nil
			continue
		}
		if p[name] == nil {
			p[name] = map[string]string{}
		}
		current = p[name]
	}
}

// ParseHeader returns the profile whose section a line begins. The name is empty for another kind of section.
func ParseHeader(line string) (name string, isHeader bool) {
	header, isHeader := strings.CutPrefix(strings.TrimSpace(line), "[")
	header, _, _ = strings.Cut(strings.TrimSpace(header), "]")
	if !isHeader || strings.HasPrefix(header, "sso-session ") || strings.HasPrefix(header, "services ") {
		return "", isHeader
	}
	return strings.Trim(strings.TrimPrefix(header, "profile "), ` "'`), true
}

// ConfigHeader returns the line that begins a profile in the file of settings.
func ConfigHeader(name string) string {
	switch {
	case name == defaultProfile:
		return "[default]"
	case strings.Contains(name, " "):
		return `[profile "` + name + `"]`
	}
	return "[profile " + name + "]"
}
