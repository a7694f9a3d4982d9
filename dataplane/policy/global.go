package policy

import "strings"

// unsetKeys are global condition keys of AWS that Postern does not set in calls of APIs, by their names in lower case.
// AWS may set them, so a warning must not claim that no request has them.
var unsetKeys = map[string]bool{
	"aws:vpceaccount":      true,
	"aws:vpceorgid":        true,
	"aws:vpceorgpaths":     true,
	"aws:resourceorgid":    true,
	"aws:resourceorgpaths": true,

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

// unsetByPostern reports whether the key is one that AWS may set in API calls but Postern does not.
func (k *keyRef) unsetByPostern() bool {
	return unsetKeys[k.name] || strings.HasPrefix(k.name, "aws:resourcetag/")
}

// inNoAPICall reports whether the key is known to be absent from every API request, both in Postern and on
// AWS.
func (k *keyRef) inNoAPICall() bool {
	if k.key != keyExtra || k.unsetByPostern() {
		return false
	}
	// Edges put these two keys into Request.Extra.
	return k.name != "aws:sourceidentity" && k.name != "execute-api:viadomainarn"
}

// describeAPI sets aws:RequestedRegion and aws:ResourceAccount from the resource's ARN, as an edge does.
// It does nothing unless the resource is an execute-api ARN.
func (r *Request) describeAPI() {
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
