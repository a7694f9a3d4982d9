package sandbox

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/posternhq/postern/internal/pattern"
)

var (
	// credentialName matches the names of the variables and settings that hold AWS credentials, such as PROD_AWS_SECRET_ACCESS_KEY.
	credentialName = pattern.Lazy(`(?i)(access_key_id|secret_access_key|aws_(access_key|secret_key|session_token|security_token))`)
	accessKeyID    = pattern.Lazy(`\b(AKIA|ASIA)[A-Z0-9]{16}\b`)
	// assignment matches the text before a value that is certainly a credential, as in a .env file.
	assignment = pattern.Lazy(`AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)(=|["']? *[=:] *["'])$`)
	secretHint = pattern.Lazy(`(?i)secret.?(access.?)?key|aws.?secret[^s]`)
	tokenHint  = pattern.Lazy(`(?i)(aws.?se(ssion|curity).?|session.?)token\W*$`)
)

const (
	// minSecretLength is the length below which a value is a placeholder.
	minSecretLength = 16
	keyIDLength     = 20
	secretKeyLength = 40
	minTokenLength  = 100
	// hintDistance is how far from a secret key its name or its access key may stand.
	hintDistance = 160
)

// secrets replaces AWS credentials: those that the user is known to have, and strings that look like credentials.
type secrets struct{ known *strings.Replacer }

// findSecrets collects the AWS credentials of the user's variables and files. Pipelines copy them into other variables,
// such as TF_VAR_secret_key.
func findSecrets(user environment) secrets {
	var known []string
	add := func(name, value string) {
		if credentialName().MatchString(name) && len(value) >= minSecretLength {
			known = append(known, value)
		}
		known = append(known, credentialsIn(name+"="+value)...)
	}
	for name, value := range user {
		add(name, value)
	}
	for _, text := range user.ReadFiles() {
		for line := range strings.Lines(text) {
			name, value, _ := strings.Cut(line, "=")
			add(name, strings.TrimSpace(value))
		}
	}
	return secrets{known: hide(known)}
}

func hide(values []string) *strings.Replacer {
	// The replacer prefers the first match, which must not be the beginning of a longer secret.
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, value := range values {
		pairs = append(pairs, value, placeholderKey)
	}
	return strings.NewReplacer(pairs...)
}

func (s secrets) replace(text string) string {
	return hide(credentialsIn(text)).Replace(s.known.Replace(text))
}

// replaceInFile is like replace, but keeps a file's encoding, and leaves a binary file unchanged.
func (s secrets) replaceInFile(content string) string {
	// Windows PowerShell writes UTF-16.
	if strings.HasPrefix(content, "\xff\xfe") && len(content)%2 == 0 {
		units := make([]uint16, len(content)/2)
		// Neither conversion can fail for a slice of integers.
		_, _ = binary.Decode([]byte(content), binary.LittleEndian, units)
		text := string(utf16.Decode(units))
		if replaced := s.replace(text); replaced != text {
			encoded, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(replaced)))
			return string(encoded)
		}
	}
	if isBinary(content) {
		return content
	}
	return s.replace(content)
}

func isBinary(content string) bool { return strings.Contains(content, "\x00") }

// credentialsIn returns the strings that look like AWS credentials. A secret key looks like many hashes, so it counts
// only near its name or an access key.
func credentialsIn(text string) (found []string) {
	for start, word := range base64Words(text) {
		before := text[max(0, start-hintDistance):start]
		around := text[start-len(before) : min(len(text), start+len(word)+hintDistance)]
		isSecretKey := len(word) == secretKeyLength && word != strings.ToLower(word)
		switch {
		case strings.HasSuffix(before, "Credential="), strings.HasSuffix(before, "&AWSAccessKeyId="),
			strings.HasSuffix(before, "?AWSAccessKeyId="):
			// This is a presigned URL, which a download needs.
		case len(word) == keyIDLength && accessKeyID().MatchString(word),
			isSecretKey && (secretHint().MatchString(before) || accessKeyID().MatchString(around)),
			len(word) >= minTokenLength && tokenHint().MatchString(before),
			assignment().MatchString(before):
			found = append(found, word)
		}
	}
	return found
}

// base64Words yields the offset and the text of each run of base64 characters that is long enough for a credential.
func base64Words(text string) iter.Seq2[int, string] {
	isBase64 := func(c byte) bool {
		return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '+' || c == '/'
	}
	return func(yield func(int, string) bool) {
		for end := 0; end < len(text); end++ {
			start := end
			for end < len(text) && isBase64(text[end]) {
				end++
			}
			if end-start >= minSecretLength && !yield(start, text[start:end]) {
				return
			}
		}
	}
}
