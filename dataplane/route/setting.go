package route

import "strings"

var settingEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// SettingKey normalizes the key of a stage's method setting to path/VERB without the leading slash.
// The keys ~1pets~1{id}/GET, /pets/{id}/GET and pets/{id}/GET name the same method.
func SettingKey(key string) string {
	return strings.TrimPrefix(settingEscapes.Replace(key), "/")
}
