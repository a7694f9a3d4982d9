package sandbox

import (
	"strings"
	"testing"
)

func TestFindSecrets(t *testing.T) {
	home := writeTree(t, map[string]string{".aws/credentials": "[default]\r\naws_secret_access_key = secretOfTheFile000000\r\n"})
	secrets := findSecrets(environment{
		"HOME":                       home,
		"AWS_SESSION_TOKEN":          "short",
		"PROD_AWS_SECRET_ACCESS_KEY": "secretOfAVariable0000",
		"TF_VAR_key":                 "AKIAMADEUP0000000001",
	})
	for value, want := range map[string]string{
		"secretOfTheFile000000":          "test",
		`{key="secretOfAVariable0000"}`:  `{key="test"}`,
		"AKIAMADEUP0000000001":           "test",
		"a short value is a placeholder": "a short value is a placeholder",
	} {
		if got := secrets.replace(value); got != want {
			t.Errorf("%q becomes %q, want %q", value, got, want)
		}
	}
}

func TestKeysInFiles(t *testing.T) {
	const secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	withKeys := strings.NewReplacer("<id>", "AKIAIOSFODNN7EXAMPLE", "<secret>", secret, "<token>", strings.Repeat(secret, 4))
	withoutKeys := strings.NewReplacer("<id>", "test", "<secret>", "test", "<token>", "test")
	plain := func(text string) string { return text }
	wide := func(text string) string { return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	for _, text := range []string{
		"export AWS_SECRET_ACCESS_KEY=<secret>\r\nAWS_SESSION_TOKEN='<token>'\r\n",
		`{"secretAccessKey": "<secret>", "SessionToken": "<token>"}`,
		"variable \"secret_key\" {\n  default = \"<secret>\"\n}",
		"deployer,<id>,<secret>",
		"checksum = " + secret,
		"secretAccessKey: valueOfALongVariableName,",
		"https://example.com/a?X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F",
	} {
		for _, encode := range []func(string) string{plain, wide} {
			if got := findSecrets(nil).replaceInFile(encode(withKeys.Replace(text))); got != encode(withoutKeys.Replace(text)) {
				t.Errorf("%q becomes %q", text, got)
			}
		}
	}
}
