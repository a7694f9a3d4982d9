package cloudformation

import (
	"archive/zip"
	"bytes"
	"cmp"
	_ "embed"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
)

func createInline(s *step) {
	if len(listOf(s.values["Groups"]))+len(listOf(s.values["Roles"]))+len(listOf(s.values["Users"])) == 0 {
		s.err = apierr.BadRequest("At least one of [Groups,Roles,Users] must be non-empty.")
		return
	}
	nameOnly(s)
}

// movePath gives a user or a group another path, which is a part of its ARN.
func movePath(s *step) {
	s.do("Update"+s.noun(), values{"NewPath": or(s.values["Path"], "/")})
	s.learn(s.do("Get"+s.noun(), nil))
}

// managedPolicy makes the document the default version. A policy has at most five, so the others go.
func managedPolicy(s *step) {
	if document := s.values["PolicyDocument"]; document != nil && !same(s.old["PolicyDocument"], document) {
		made := s.run("iam.CreatePolicyVersion", values{"PolicyArn": s.physical, "PolicyDocument": document, "SetAsDefault": true})
		for _, other := range s.do("ListPolicyVersions", nil).list("versions") {
			if other.get("is_default_version") != "true" {
				s.do("DeletePolicyVersion", values{"VersionId": other.get("version_id")})
			}
		}
		s.attributes["DefaultVersionId"] = made.get("policy_version.version_id")
	}
}

func createZone(s *step) {
	vpcs := listOf(s.values["VPCs"])
	in := values{"CallerReference": s.operation + s.id, "HostedZoneConfig": merged(values{"PrivateZone": len(vpcs) > 0}, s.values["HostedZoneConfig"])}
	s.old = merged(s.values, values{"HostedZoneTags": nil}) // which an operation of its own sets
	if len(vpcs) > 0 {
		in["VPC"], s.old["VPCs"] = vpcs[0], vpcs[:1]
	}
	made := s.do("CreateHostedZone", in)
	s.physical = strings.TrimPrefix(made.get("hosted_zone.id"), "/hostedzone/")
	s.learn(made)
	s.attributes["NameServers"] = append([]any{}, listOf(s.attributes["NameServers"])...) // private zones have none
}

func describeZone(s *step) {
	s.do("UpdateHostedZoneComment", values{"Comment": mapOf(s.values["HostedZoneConfig"])["Comment"]})
}

// recordSets returns those of a resource: itself, or all of a group.
func (s *step) recordSets(of values) []any {
	if s.noun() == "RecordSet" {
		return []any{of}
	}
	return listOf(of["RecordSets"])
}

func createRecords(s *step) {
	s.learn(nil)
	s.records(nil, "CREATE", s.recordSets(s.values))
}

func updateRecords(s *step) {
	identity := func(v any) values { return only(mapOf(v), "Name", "Type", "SetIdentifier") }
	s.records(slices.DeleteFunc(slices.Clone(s.recordSets(s.old)), func(v any) bool {
		return slices.ContainsFunc(s.recordSets(s.values), func(o any) bool { return same(identity(v), identity(o)) })
	}), "UPSERT", s.recordSets(s.values))
}

func removeRecords(s *step) { s.records(s.recordSets(s.values), "", nil) }

// records deletes some record sets and makes others, all at once, in the zone that a resource names.
func (s *step) records(deleted []any, action string, made []any) {
	changes := slices.Concat(recordChanges("DELETE", deleted), recordChanges(action, made))
	if len(changes) == 0 {
		return
	}
	zone := s.values["HostedZoneId"]
	if zone == nil {
		found := s.run("route53.ListHostedZonesByName", values{"dnsname": s.values["HostedZoneName"]})
		zone = strings.TrimPrefix(found.get("hosted_zones.0.id"), "/hostedzone/")
	}
	s.run("route53.ChangeResourceRecordSets", values{"Id": zone, "ChangeBatch": values{"Changes": changes}})
}

func recordChanges(action string, sets []any) (changes []any) {
	for _, v := range sets {
		set := only(mapOf(v), "Name", "Type", "SetIdentifier", "Weight", "Region", "GeoLocation", "Failover", "MultiValueAnswer", "TTL", "HealthCheckId", "AliasTarget")
		if alias, ok := set["AliasTarget"].(map[string]any); ok {
			set["AliasTarget"] = merged(values{"EvaluateTargetHealth": false}, alias)
		}
		var data []any
		for _, value := range listOf(mapOf(v)["ResourceRecords"]) {
			data = append(data, values{"Value": value})
		}
		if data != nil {
			set["ResourceRecords"] = data
		}
		changes = append(changes, values{"Action": action, "ResourceRecordSet": set})
	}
	return changes
}

func overwriteParameter(s *step) {
	s.do("PutParameter", values{"Overwrite": true, "Description": s.text("Description"), "AllowedPattern": s.text("AllowedPattern"), "Tags": nil}) // which only new ones can have
}

func groupAttributes(s *step) { s.attributes["Arn"] = s.arn("logs", "log-group:"+s.physical+":*") }

func bucketAttributes(s *step) {
	region := service.CallerOf(s.ctx).Region
	s.attributes = values{
		"Arn": "arn:aws:s3:::" + s.physical, "DomainName": s.physical + ".s3.amazonaws.com", "RegionalDomainName": s.physical + ".s3." + region + ".amazonaws.com",
		"DualStackDomainName": s.physical + ".s3.dualstack." + region + ".amazonaws.com", "WebsiteURL": "http://" + s.physical + ".s3-website-" + region + ".amazonaws.com",
	}
}

func putBucketPolicy(s *step) {
	s.learn(nil)
	s.run("s3.PutBucketSetting", values{"Bucket": s.physical, "Setting": "BucketPolicy", "Document": s.values["PolicyDocument"]})
}

func removeBucketPolicy(s *step) {
	s.run("s3.PutBucketSetting", values{"Bucket": s.text("Bucket"), "Setting": "BucketPolicy"})
}

// What functions with inline code find beside it.
var (
	//go:embed response.js
	responseJS string
	//go:embed response.py
	responsePython string
)

func permit(s *step) {
	s.physical = s.stack + "-" + s.id + "-" + s.random()
	s.make("AddPermission", nil)
}

func removeLayer(s *step) {
	s.do("DeleteLayerVersion", values{"VersionNumber": s.physical[strings.LastIndex(s.physical, ":")+1:]})
}

func createFunction(s *step) { s.make("CreateFunction", values{"Code": s.code()}) }

func updateFunction(s *step) {
	if changed := s.changed(); slices.Contains(changed, "Code") || slices.Contains(changed, "Architectures") {
		s.do("UpdateFunctionCode", merged(s.code(), values{"Architectures": or(s.values["Architectures"], initial("Architectures", nil))}))
		s.old = merged(s.old, values{"Code": s.values["Code"], "Architectures": s.values["Architectures"]})
	}
	s.change("UpdateFunctionConfiguration")
}

// code returns where the code of a function is. A source text becomes an archive, with the module
// that answers custom resources beside it.
func (s *step) code() values {
	code, _ := s.values["Code"].(map[string]any)
	source, ok := text(code["ZipFile"])
	if !ok {
		return only(code, "S3Bucket", "S3Key", "S3ObjectVersion", "ImageUri")
	}
	files := [][2]string{{"index.js", source}, {"cfn-response.js", responseJS}}
	if strings.HasPrefix(s.text("Runtime"), "python") {
		files = [][2]string{{"index.py", source}, {"cfnresponse.py", responsePython}}
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for _, file := range files {
		f, err := w.Create(file[0])
		if err == nil {
			_, err = f.Write([]byte(file[1]))
		}
		s.err = cmp.Or(s.err, err)
	}
	s.err = cmp.Or(s.err, w.Close())
	return values{"ZipFile": archive.String()}
}
