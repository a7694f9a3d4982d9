package state

import (
	"cmp"
	"maps"

	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// SettingsKey is the key of the one settings record.
func SettingsKey() Key {
	return Key{Type: statev1.Type_TYPE_SETTINGS, ID: "settings"}
}

// DNSHistoryKey is the key of the single record that summarizes the DNS changes whose own records have been
// deleted. Like the settings, it survives a reset.
func DNSHistoryKey() Key {
	return Key{Type: statev1.Type_TYPE_SETTINGS, ID: "dns-history"}
}

// Settings returns the settings, with defaults for those that were never
// recorded. The caller must not modify the result.
func (v *View) Settings() *statev1.Settings {
	v.trackReadByID(statev1.Type_TYPE_SETTINGS, SettingsKey().ID)
	return v.settings
}

// settings returns the settings in the tables, with defaults.
func (t tables) settings() *statev1.Settings {
	r, _ := t[statev1.Type_TYPE_SETTINGS].records.Get(tableKeyOf(SettingsKey()).key)
	return settingsWithDefaults(r.read().GetSettings())
}

// settingsWithDefaults returns a copy of s with the defaults filled in.
func settingsWithDefaults(s *statev1.Settings) *statev1.Settings {
	filled := &statev1.Settings{}
	if s != nil {
		filled = proto.CloneOf(s)
	}
	for _, d := range []struct {
		field *string
		value string
	}{
		{&filled.DnsProfile, "instant"},
		{&filled.UnknownEndpoints, "refuse"},
		{&filled.TlsMax, "1.2"},
		{&filled.DenyDetail, "detailed"},
		{&filled.SourceIpOnPrivate, "absent"},
		{&filled.Addresses, "loopback"},
		{&filled.AccountLimit, "none"},
		{&filled.PrivateDomainNames, "on"},
	} {
		if *d.field == "" {
			*d.field = d.value
		}
	}
	filled.ResourcesPerApi = cmp.Or(filled.ResourcesPerApi, 300)
	if filled.DnsClock == nil {
		// By default, the DNS clock follows the wall clock.
		filled.DnsClock = &statev1.DnsClock{Speed: 1}
	}
	return filled
}

// FunctionURLs returns a map from Lambda function names, or patterns, to the URLs of the servers that run
// them. It contains the functions that an operator has registered. Unless one of them is "*", it also maps
// "*" to the server that runs the functions deployed through the Lambda API, if there is one.
func FunctionURLs(s *statev1.Settings) map[string]string {
	const others = "*"
	if s.GetDeployedFunctions() == "" || s.GetFunctions()[others] != "" {
		return s.GetFunctions()
	}
	all := map[string]string{others: s.GetDeployedFunctions()}
	maps.Copy(all, s.GetFunctions())
	return all
}
