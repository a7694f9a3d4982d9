package apifile

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/template/tree"
)

// opaque replaces the placeholders of a policy with constants. A constant has the form that its place needs, and is derived
// from the placeholder's name, so that two files get the same constant for the same name.
type opaque struct {
	// constants maps each constant to its placeholder.
	constants map[string]string
}

// anyLocation replaces an API's own partition, region and account, because its policy sees no other requests.
const anyLocation = "arn:*:execute-api:*:*:"

// withOpaqueConstants keeps only the placeholders that a condition must look inside, such as a range of addresses.
func withOpaqueConstants(p Policy) Policy {
	var document object
	p.JSON = bytes.ReplaceAll(p.JSON, []byte("arn:aws:execute-api:${AWS::Region}:${AWS::AccountId}:"), []byte(anyLocation))
	p.source = p.JSON
	if json.Unmarshal(p.JSON, &document) != nil {
		return p
	}
	o := opaque{constants: map[string]string{}}
	for _, statement := range tree.List(document["Statement"]) {
		resources := tree.String(tree.Only(tree.Map(statement), "Resource", "NotResource"))
		p.HasOpaqueResource = p.HasOpaqueResource || slices.ContainsFunc(PlaceholdersIn([]byte(resources)), hasUnknownForm)
		o.fillStatement(tree.Map(statement))
	}
	if len(o.constants) == 0 {
		return p
	}
	var pairs []string
	for _, constant := range slices.Sorted(maps.Keys(o.constants)) {
		pairs = append(pairs, o.constants[constant]+" is "+constant)
	}
	slices.Sort(pairs)
	p.JSON = []byte(tree.String(document))
	p.source = p.JSON
	p.Notes = append(p.Notes, "each value from outside the file equals only itself, unless --var gives it: "+strings.Join(pairs, ", "))
	return p
}

// hasUnknownForm is false for the ARN of an API in Terraform, whose constant has the same form as the real value.
func hasUnknownForm(placeholder string) bool {
	return !strings.HasSuffix(placeholder, ".execution_arn")
}

func (o opaque) fillStatement(s object) {
	for element, value := range s {
		switch element {
		case "Resource", "NotResource":
			s[element] = o.fill(value, "arn:aws:execute-api:%[2]s:%[3]s:%.10[1]s")
		case "Principal", "NotPrincipal":
			s[element] = o.fill(value, opaqueRole)
		case "Condition":
			for operator, keys := range tree.Map(value) {
				for key, values := range tree.Map(keys) {
					if form, isOpaque := formOfCondition(operator, key); isOpaque {
						tree.Map(keys)[key] = o.fill(values, form)
					}
				}
			}
		}
	}
}

// A form formats a constant from 17 hexadecimal digits, a region and an account.
const (
	opaqueText    = "opaque%.8[1]s"
	opaqueRegion  = "%[2]s"
	opaqueAccount = "%[3]s"
	opaqueAPI     = "%.10[1]s"
	opaqueRole    = "arn:aws:iam::%[3]s:role/opaque%.8[1]s"
)

// formOfCondition returns the form of a condition's whole value, or false if the operator looks inside the value.
func formOfCondition(operator, key string) (form string, isOpaque bool) {
	_, afterQualifier, isQualified := strings.Cut(operator, ":")
	if isQualified {
		operator = afterQualifier
	}
	switch key = strings.ToLower(key); {
	case strings.HasPrefix(operator, "Arn"):
		return opaqueRole, true
	case !strings.HasPrefix(operator, "String"):
		return "", false
	case key == "aws:sourcevpce":
		return "vpce-%[1]s", true
	case key == "aws:sourcevpc":
		return "vpc-%[1]s", true
	case strings.HasSuffix(key, "account"):
		return opaqueAccount, true
	case strings.HasSuffix(key, "arn"):
		return opaqueRole, true
	}
	return opaqueText, true
}

// fill replaces the placeholders in the strings of a value. leading is the form of a placeholder that begins a string.
func (o opaque) fill(value any, leading string) any {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			value[i] = o.fill(item, leading)
		}
	case object:
		for key, item := range value {
			value[key] = o.fill(item, leading)
		}
	case string:
		return o.fillText(value, leading)
	}
	return value
}

func (o opaque) fillText(text, leading string) string {
	var filled strings.Builder
	// colons counts those of an ARN so far, which say what the next placeholder stands for.
	end, colons := 0, 0
	for _, at := range placeholder().FindAllStringIndex(text, -1) {
		name := text[at[0]:at[1]]
		filled.WriteString(text[end:at[0]])
		colons += strings.Count(text[end:at[0]], ":")
		end = at[1]
		form := opaqueText
		switch isARN := strings.HasPrefix(text, "arn:"); {
		case len(PlaceholdersIn([]byte(name))) == 0:
			filled.WriteString(name)
			continue
		case name == "${AWS::AccountId}", strings.HasSuffix(name, ".account_id}"):
			form = opaqueAccount
		case at[0] == 0:
			form = leading
		case isARN && colons == 1:
			filled.WriteString("aws")
			continue
		case isARN && colons == 3:
			form = opaqueRegion
		case isARN && colons == 4:
			form = opaqueAccount
		case strings.Contains(text, ":execute-api:") && colons == 5 && strings.HasSuffix(text[:at[0]], ":"):
			form = opaqueAPI
		}
		filled.WriteString(o.constant(name, form))
	}
	return filled.String() + text[end:]
}

func (o opaque) constant(placeholder, form string) string {
	sum := sha256.Sum256([]byte(placeholder))
	number := binary.BigEndian.Uint64(sum[:])
	region := fmt.Sprintf("xx-%s-1", strings.Map(func(r rune) rune { return 'a' + r%26 }, fmt.Sprintf("%.4x", sum)))
	constant := fmt.Sprintf(form, fmt.Sprintf("%x", sum)[:17], region, fmt.Sprintf("%012d", number%1e12))
	o.constants[constant] = placeholder
	return constant
}
