package stagelog

import (
	"net/url"
	"strings"
)

// shown is how many trailing characters of a secret appear in AWS's logs.
const shown = 6

// Hide masks a secret as AWS's logs do, such as ********bMZHBg. A short secret is masked completely.
func Hide(secret string) string {
	if len(secret) < 2*shown {
		return strings.Repeat("*", len(secret))
	}
	return strings.Repeat("*", len(secret)-shown) + secret[len(secret)-shown:]
}

// minSecret is the minimum length for a secret to be masked wherever it appears. A shorter secret could be
// an ordinary word.
const minSecret = 8

// Hider returns a Replacer that masks the given secrets in log text, including their JSON-escaped and
// URL-escaped forms. A mapping or a Lambda event may have copied a secret anywhere.
func Hider(secrets []string) *strings.Replacer {
	var pairs []string
	for _, s := range secrets {
		if _, token, ok := strings.Cut(s, " "); ok && len(token) >= minSecret {
			// Add the whole value first, so that it matches before the token inside it.
			pairs = append(pairs, s, Hide(s))
			// Also mask the token in "Bearer TOKEN".
			s = token
		}
		if len(s) < minSecret {
			continue
		}
		for _, form := range []string{s, string(AppendEscaped(nil, s)), url.QueryEscape(s), url.PathEscape(s)} {
			pairs = append(pairs, form, Hide(s))
		}
	}
	return strings.NewReplacer(pairs...)
}
