package sandbox

import "github.com/posternhq/postern/internal/aws/clientenv"

// SelectedPlace returns the account and the region that a user's environment and AWS settings select. The account is
// empty if the settings do not show it.
func SelectedPlace(variables []string) (account, region string) {
	env := clientenv.Parse(variables)
	selected := new(layout).readProfiles(env)[env.Profile()]
	if env.Region() != "" {
		selected.region = env.Region()
	}
	return selected.account, selected.region
}
