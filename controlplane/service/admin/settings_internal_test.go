package admin

import (
	"testing"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Every account may read the settings, so they must not reveal the function runner's token.
func TestSettingsHideRunnerToken(t *testing.T) {
	for stored, want := range map[string]string{
		"http://127.0.0.1:9000/secret-token": "http://127.0.0.1:9000",
		"":                                   "",
	} {
		got := settingsAnswer(&statev1.Settings{DeployedFunctions: stored}).GetDeployedFunctions()
		if got != want {
			t.Errorf("the setting %q is shown as %q, want %q", stored, got, want)
		}
	}
}
