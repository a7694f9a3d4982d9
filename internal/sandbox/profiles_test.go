package sandbox

import (
	"maps"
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
		"default": {"", "us-east-2"},
		"sso":     {"111111111111", "eu-west-1"},
		"a role":  {"222222222222", "us-east-2"},
		"vault":   {"111111111111", "us-east-2"},
	}
	s := newSandbox(t, writeTree(t, nil), "HOME="+home, "AWS_PROFILE=sso")
	if got := readProfiles(s.env); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if s.env.profile() != "sso" || s.env.region() != "" || s.env["AWS_ACCESS_KEY_ID"] != "" {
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
	if got := readProfiles(s.env)["app"].region; err != nil || got != "eu-west-1" {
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
