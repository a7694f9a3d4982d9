package sandbox

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestProfilesKeepAccountsAndRegions(t *testing.T) {
	home := writeTree(t, map[string]string{".aws/config": "\ufeff[default]\r\nregion = us-east-2\r\n" + `
[profile sso]
sso_account_id = 111111111111
region: eu-west-1 # Ireland
[sso-session company]
region = us-east-1
[profile "a role"]
mfa_serial = arn:aws:iam::999999999999:mfa/a
role_arn = arn:aws:iam::222222222222:role/a
[profile vault]
credential_process = aws-vault exec sso --json
`})
	want := profiles{
		"default": {region: "us-east-2"},
		"sso":     {account: "111111111111", region: "eu-west-1"},
		"a role":  {account: "222222222222", region: "us-east-2"},
		"vault":   {account: "111111111111", region: "us-east-2"},
	}
	s := newSandbox(t, writeTree(t, nil), "HOME="+home, "AWS_PROFILE=sso")
	if got := new(layout).readProfiles(s.env); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if s.env.Profile() != "sso" || s.env.Region() != "" || s.env["AWS_ACCESS_KEY_ID"] != "" {
		t.Errorf("the variables hide a profile: %v", s.env)
	}
}

func TestProviderNamesItsOwnProfiles(t *testing.T) {
	s := newSandbox(t, writeTree(t, map[string]string{
		".aws/config": "[profile app]\nregion = eu-west-1",
		"main.tf":     "provider \"aws\" {\n profile = \"app\"\n shared_config_files = [\".aws/config\"]\n}",
	}), "HOME="+t.TempDir())
	call := terraform{layout: s.layout, dir: s.dir}
	err := call.prepareModules(t.Context())
	if got := new(layout).readProfiles(s.env)["app"].region; err != nil || got != "eu-west-1" {
		t.Errorf("got the region %q (%v)", got, err)
	}
}

func TestReplacedKeysKeepTheirAccounts(t *testing.T) {
	const other = "aws_secret_access_key = test\r\n[other]\r\naws_access_key_id = test\r\n"
	known := profiles{"prod": {account: "333333333333"}}
	got := known.insertKeys("[prod]\r\naws_access_key_id = test\r\n" + other)
	if want := "[prod]\r\naws_access_key_id = 333333333333\r\n" + other; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProfilesAssumeThePlaceOfExistingResources(t *testing.T) {
	config := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(config, []byte("[profile own]\nregion = eu-west-1\naws_account_id = 111111111111\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	l := &layout{Account: "222222222222", Region: "ap-south-1"}
	all := l.readProfiles(environment{"AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull})
	for name, want := range map[string]string{"own": "111111111111 eu-west-1", "default": "222222222222 ap-south-1"} {
		if got := all[name].key() + " " + all[name].region; got != want {
			t.Errorf("the profile %s has the key and the region %s, want %s", name, got, want)
		}
	}
}
