package clientenv

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/google/go-cmp/cmp"
)

const userProfiles = `
[default]
aws_access_key_id = AKIAFOREIGN
aws_secret_access_key = foreign
[profile lab]
aws_access_key_id = AKIALAB
aws_secret_access_key = known
aws_session_token = token
region = eu-west-1
credential_process = foreign
[profile lab-admin]
role_arn = arn:aws:iam::123456789012:role/admin
source_profile = lab
[profile chained]
role_arn = arn:aws:iam::123456789012:role/next
source_profile = lab-admin
[profile own source]
aws_access_key_id = AKIALAB
aws_secret_access_key = known
role_arn = arn:aws:iam::123456789012:role/admin
source_profile = own source
[profile spoke]
aws_access_key_id = 444455556666
aws_secret_access_key = foreign
[profile sso]
sso_session = foreign
region = eu-north-1
[sso-session foreign]
region = foreign
[services foreign]
region = foreign
[profile prod]
role_arn = arn:aws:iam::999999999999:role/foreign
source_profile = default
[profile process]
credential_process = foreign
[profile empty]
output = json
`

var lab = Cluster{
	URLs:  []string{"http://127.0.0.1:4780"},
	Knows: func(key aws.Credentials) (bool, error) { return strings.HasPrefix(key.AccessKeyID, "AKIALAB"), nil },
	ProcessKey: func() aws.Credentials {
		return aws.Credentials{AccessKeyID: "AKIALABPROCESS", SecretAccessKey: "known"}
	},
}

// environmentOf returns the variables of a program whose user has the given variables, and a file of settings unless it is empty.
func environmentOf(t *testing.T, c Cluster, config string, user ...string) Variables {
	t.Helper()
	home := t.TempDir()
	if config != "" {
		if err := errors.Join(os.Mkdir(filepath.Join(home, ".aws"), 0o700),
			os.WriteFile(filepath.Join(home, ".aws", "config"), []byte(config), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	e, err := New(append(user, "HOME="+home), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil || len(e.Variables.ReadProfiles()) > 0 {
			t.Errorf("the copies of the profiles remain: %v", err)
		}
	})
	if all := strings.Join(append(e.Variables.ReadFiles(), e.Variables.List()...), "\n"); strings.Contains(strings.ToLower(all), "foreign") {
		t.Errorf("the program gets:\n%s", all)
	}
	return e.Variables
}

func TestProfilesKeepOnlyWhatTheClusterKnows(t *testing.T) {
	// Each value is the program's profile, the key in its variables, the key and the source in that profile, and the region.
	for selected, want := range map[string]string{
		"":           "default|test|test||us-west-2",
		"lab":        "lab||AKIALAB||eu-west-1",
		"lab-admin":  "lab-admin|||lab|us-west-2",
		"chained":    "chained|||lab-admin|us-west-2",
		"own source": "own source||AKIALAB|own source|us-west-2",
		"spoke":      "spoke||444455556666||us-west-2",
		"process":    "process||AKIALABPROCESS||us-west-2",
		"sso":        "default|test|test||eu-north-1",
		"prod":       "default|test|test||us-west-2",
		"empty":      "default|test|test||us-west-2",
		"missing":    "default|test|test||us-west-2",
	} {
		env := environmentOf(t, lab, userProfiles, "AWS_PROFILE="+selected)
		profiles := env.ReadProfiles()
		profile := profiles[env.Profile()]
		got := strings.Join([]string{
			env.Profile(), env["AWS_ACCESS_KEY_ID"] + env["AWS_SESSION_TOKEN"], profile["aws_access_key_id"], profile["source_profile"],
			env.Region() + profile["region"],
		}, "|")
		if got != want {
			t.Errorf("with the profile %q, got %q, want %q", selected, got, want)
		}
		if got := profiles["process"]["aws_access_key_id"]; selected != "process" && got != PlaceholderKey {
			t.Errorf("with the profile %q, another profile's process has the key %q", selected, got)
		}
		if _, isSet := env["AWS_ACCESS_KEY_ID"]; isSet && env["AWS_ACCESS_KEY_ID"] == "" {
			t.Errorf("with the profile %q, the key is set but empty", selected)
		}
	}
}

func TestProfilesAreWrittenAsSDKsReadThem(t *testing.T) {
	user := "region = ignored\n[default]\nregion = eu-west-1 # comment\n[profile 'my own']\naws_access_key_id = local\n[default]\noutput = json\n"
	env := environmentOf(t, Cluster{URLs: lab.URLs}, user, "AWS_DEFAULT_REGION=eu-north-1")
	want := []string{
		"[default]\noutput = json\nregion = eu-west-1\n[profile \"my own\"]\n",
		"[default]\naws_access_key_id = test\naws_secret_access_key = test\n[my own]\naws_access_key_id = local\n",
	}
	if diff := cmp.Diff(want, env.ReadFiles()); diff != "" || env["AWS_REGION"] != "eu-north-1" {
		t.Errorf("the region is %q, and the files differ:\n%s", env["AWS_REGION"], diff)
	}
	if env["AWS_SDK_LOAD_CONFIG"] != "1" || env["AWS_CREDENTIAL_PROFILES_FILE"] != env["AWS_SHARED_CREDENTIALS_FILE"] {
		t.Errorf("older SDKs would read the user's files: %v", env)
	}
	withoutCluster := environmentOf(t, Cluster{URLs: lab.URLs}, userProfiles, "AWS_PROFILE=process")
	if got := withoutCluster["AWS_ACCESS_KEY_ID"]; got != PlaceholderKey {
		t.Errorf("before the cluster has responded, the key is %q", got)
	}
}

func TestKeyInVariables(t *testing.T) {
	for id, want := range map[string]string{
		"":                     "test test",
		"test":                 "test test",
		"444455556666":         "444455556666 test",
		"AKIALAB":              "AKIALAB secret",
		"AKIAFOREIGN":          "test test",
		"0123456789FOREIGN000": "test test",
		"minioadmin":           "minioadmin secret",
		"twelve-chars":         "twelve-chars secret",
		"1234":                 "1234 secret",
	} {
		for _, config := range []string{"", userProfiles} {
			env := environmentOf(t, lab, config, "AWS_ACCESS_KEY_ID="+id, "AWS_SECRET_ACCESS_KEY=secret", "AWS_SECURITY_TOKEN=foreign")
			_, hasToken := env["AWS_SESSION_TOKEN"]
			if got := env["AWS_ACCESS_KEY_ID"] + " " + env["AWS_SECRET_ACCESS_KEY"]; got != want || hasToken {
				t.Errorf("for the key %q, the program gets %v, want %q", id, env, want)
			}
			if config == "" && env["AWS_CONFIG_FILE"] != os.DevNull {
				t.Errorf("without profiles, the program gets the file %s", env["AWS_CONFIG_FILE"])
			}
		}
	}
	failing := Cluster{URLs: lab.URLs, Knows: func(aws.Credentials) (bool, error) { return false, errors.New("no response") }}
	if _, err := New([]string{"HOME=" + t.TempDir(), "AWS_ACCESS_KEY_ID=AKIALAB"}, failing); err == nil {
		t.Error("a key that the cluster may know was replaced without a word")
	}
	if key := environmentOf(t, failing, "")["AWS_ACCESS_KEY_ID"]; key != PlaceholderKey {
		t.Errorf("without a key, the program gets %q", key)
	}
}

func TestProgramKeepsEverythingElse(t *testing.T) {
	kept := []string{
		"AWS_SECRET_NAME=orders/db", "AWS_ROLE_NAME=worker", "AWS_ROLE_ARN=arn", "AWS_ACCOUNT_ID=111122223333", "AWS_USE_CACHE=1",
		"AWS_IOT_ENDPOINT=iot.example", "AWS_CONTAINER_NAME=web", "AWS_CA_BUNDLE=own.pem", "TABLE=orders",
		"AWS_ACCESS_KEY=minioadmin", "AWS_SECRET_KEY=minioadmin",
		"AWS_ENDPOINT_URL_DYNAMODB=http://localhost:8000", "AWS_ENDPOINT_URL_SQS=http://127.0.0.2:9324",
		"AWS_ENDPOINT_URL_SNS=http://0.0.0.0:4566", "AWS_S3_ENDPOINT=http://s3.localhost:9000", "AWS_ENDPOINT_URL_KMS=http://[::1]:1",
	}
	removed := []string{
		"AWS_ENDPOINT_URL_S3=https://foreign.example", "AWS_ENDPOINT_URL_STS=foreign://%", "TF_AWS_IAM_ENDPOINT=https://foreign.notlocalhost",
		"AWS_ENDPOINT_URL_API_GATEWAY=http://foreign.localhost", "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://localhost/foreign",
		"AMAZON_ACCESS_KEY_ID=AKIAFOREIGN", "AMAZON_SECRET_ACCESS_KEY=foreign", "EC2_SECRET_KEY=foreign", "aws_secret_access_key=foreign",
	}
	env := environmentOf(t, lab, "", slices.Concat(kept, removed)...)
	for name, value := range Parse(kept) {
		if env[name] != value {
			t.Errorf("%s is %q, want %q", name, env[name], value)
		}
	}
	secure := environmentOf(t, Cluster{URLs: lab.URLs, CAFile: "ca.pem"}, "")
	if file := secure["AWS_CA_BUNDLE"]; !filepath.IsAbs(file) || filepath.Base(file) != "ca.pem" {
		t.Errorf("AWS_CA_BUNDLE is %q, want the absolute path of the cluster's CA", file)
	}
}
