package clientenv

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const userProfiles = `
[default]
aws_access_key_id = AKIAFOREIGN
aws_secret_access_key = foreign
[profile lab]
aws_access_key_id = AKIALAB
aws_secret_access_key = known
region = eu-west-1
[profile lab-admin]
role_arn = arn:aws:iam::123456789012:role/admin
source_profile = lab
[profile spoke]
aws_access_key_id = 444455556666
aws_secret_access_key = foreign
[profile sso]
sso_session = foreign
region = eu-north-1
[profile prod]
role_arn = arn:aws:iam::999999999999:role/foreign
source_profile = default
`

func TestProfilesKeepOnlyWhatTheClusterKnows(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(userProfiles), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := Cluster{
		URLs:  []string{"http://127.0.0.1:4780"},
		Knows: func(key aws.Credentials) (bool, error) { return key.AccessKeyID == "AKIALAB", nil },
	}
	// Each value is the program's profile, with its key, source and region.
	for selected, want := range map[string]string{
		"":          "default test us-west-2",
		"lab":       "lab AKIALAB eu-west-1",
		"lab-admin": "lab-admin lab us-west-2",
		"spoke":     "spoke 444455556666 us-west-2",
		"sso":       "default test eu-north-1",
		"prod":      "default test us-west-2",
	} {
		e, err := New([]string{
			"HOME=" + t.TempDir(), "AWS_CONFIG_FILE=" + file, "AWS_PROFILE=" + selected,
			"AWS_ENDPOINT_URL_S3=http://foreign", "AWS_ENDPOINT_URL_S3_CONTROL=http://localhost:4780",
		}, cluster)
		if err != nil {
			t.Fatal(err)
		}
		env := e.Variables
		profile := env.ReadProfiles()[env.Profile()]
		got := strings.Join([]string{env.Profile(), profile["aws_access_key_id"] + profile["source_profile"],
			env.Region() + profile["region"]}, " ")
		if got != want || env["AWS_ACCESS_KEY_ID"] != "" || env["AWS_ENDPOINT_URL_S3_CONTROL"] == "" {
			t.Errorf("with the profile %q, got %q, want %q; the variables are %v", selected, got, want, env)
		}
		if all := strings.Join(append(env.ReadFiles(), env.List()...), "\n"); strings.Contains(strings.ToLower(all), "foreign") {
			t.Errorf("with the profile %q, the program gets:\n%s", selected, all)
		}
		if err := e.Close(); err != nil || len(env.ReadProfiles()) > 0 {
			t.Errorf("the copies remain: %v", err)
		}
	}
}
