package policy

import "strings"

// unsetKeys lists, in lower case, the AWS global condition keys that Postern never sets for an API call.
// AWS itself may set these keys, so policy warnings must not claim that they are absent from every request.
var unsetKeys = map[string]bool{
	"aws:vpceaccount":  true,
	"aws:vpceorgid":    true,
	"aws:vpceorgpaths": true,

	"aws:calledvia":                    true,
	"aws:calledviafirst":               true,
	"aws:calledvialast":                true,
	"aws:principalservicename":         true,
	"aws:principalservicenameslist":    true,
	"aws:sourceaccount":                true,
	"aws:sourceorgid":                  true,
	"aws:sourceorgpaths":               true,
	"aws:federatedprovider":            true,
	"aws:assumedroot":                  true,
	"aws:ec2instancesourcevpc":         true,
	"aws:ec2instancesourceprivateipv4": true,
	"ec2:roledelivery":                 true,
	"ec2:sourceinstancearn":            true,
	"lambda:sourcefunctionarn":         true,
}

// isNeverSetByPostern reports whether the key is one that AWS may set in API calls but Postern does not.
func (k *keyRef) isNeverSetByPostern() bool {
	return unsetKeys[k.name] || strings.HasPrefix(k.name, "aws:resourcetag/")
}

// absentFromAPICalls reports whether the key is known to be absent from every API request, both in Postern and on
// AWS.
func (k *keyRef) absentFromAPICalls() bool {
	if k.key != keyExtra || k.isNeverSetByPostern() {
		return false
	}
	// API requests can have these keys even though they have no Key constant. The edge stores them in
	// Request.Extra.
	switch k.name {
	case "aws:sourceidentity", "execute-api:viadomainarn", "aws:resourceorgid", "aws:resourceorgpaths":
		return false
	}
	return true
}

// setKeysFromAPIARN sets aws:RequestedRegion and aws:ResourceAccount from the resource's ARN, as an edge does.
// It does nothing unless the resource is an execute-api ARN.
func (r *Request) setKeysFromAPIARN() {
	parts, n := splitARN(string(r.Resource))
	if n != arnParts || parts[servicePart] != invokeService {
		return
	}
	if region := parts[regionPart]; region != "" {
		r.Set(KeyRequestedRegion, region)
	}
	if account := parts[accountPart]; account != "" {
		r.Set(KeyResourceAccount, account)
	}
}
