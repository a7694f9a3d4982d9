package objects

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

const namespace = `xmlns="http://s3.amazonaws.com/doc/2006-03-01/"`

// setting is a configuration document of a bucket, such as its policy.
type setting struct {
	// action is the setting's name in IAM actions, such as BucketPolicy in s3:GetBucketPolicy.
	action string
	// kept is true if clients can write the setting.
	kept bool
	// initial is the document that is returned if the bucket has not set one. If initial is empty, reading
	// the setting fails instead, and missing holds the error code.
	initial, missing string
}

// settings maps the name of each bucket setting to its description. The name is that of its S3 operations
// without the verb, such as BucketPolicy for GetBucketPolicy.
var settings = map[string]setting{
	"BucketCors":              {"BucketCORS", true, "", "NoSuchCORSConfiguration"},
	"BucketEncryption":        {"EncryptionConfiguration", true, `<ServerSideEncryptionConfiguration ` + namespace + `><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>false</BucketKeyEnabled></Rule></ServerSideEncryptionConfiguration>`, ""},
	"BucketLifecycle":         {"LifecycleConfiguration", true, "", "NoSuchLifecycleConfiguration"},
	"BucketOwnershipControls": {"BucketOwnershipControls", true, `<OwnershipControls ` + namespace + `><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>`, "OwnershipControlsNotFoundError"},
	"BucketPolicy":            {"BucketPolicy", true, "", "NoSuchBucketPolicy"},
	"BucketTagging":           {"BucketTagging", true, "", "NoSuchTagSet"},
	"BucketVersioning":        {"BucketVersioning", true, `<VersioningConfiguration ` + namespace + `/>`, ""},
	"PublicAccessBlock":       {"BucketPublicAccessBlock", true, `<PublicAccessBlockConfiguration ` + namespace + `><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>`, "NoSuchPublicAccessBlockConfiguration"},
	"BucketAccelerate":        {"AccelerateConfiguration", false, `<AccelerateConfiguration ` + namespace + `/>`, ""},
	"BucketLogging":           {"BucketLogging", false, `<BucketLoggingStatus ` + namespace + `/>`, ""},
	"BucketNotification":      {"BucketNotification", false, `<NotificationConfiguration ` + namespace + `/>`, ""},
	"BucketReplication":       {"ReplicationConfiguration", false, "", "ReplicationConfigurationNotFoundError"},
	"BucketRequestPayment":    {"BucketRequestPayment", false, `<RequestPaymentConfiguration ` + namespace + `><Payer>BucketOwner</Payer></RequestPaymentConfiguration>`, ""},
	"BucketWebsite":           {"BucketWebsite", false, "", "NoSuchWebsiteConfiguration"},
	"ObjectLock":              {"BucketObjectLockConfiguration", false, "", "ObjectLockConfigurationNotFoundError"},
}

// settingOf splits the name of an operation into its verb and the setting that it applies to.
func settingOf(operation string) (verb string, s setting, found bool) {
	for _, verb := range []string{"Get", "Put", "Delete"} {
		if name, ok := strings.CutPrefix(operation, verb); ok {
			s, found = settings[strings.TrimSuffix(name, "Configuration")]
			return verb, s, found && (verb == "Get" || s.kept)
		}
	}
	return "", s, false
}

// maxDocument is the size limit for a request's XML or policy document. It exceeds the size of any document
// that AWS accepts.
const maxDocument = 1 << 20

func readDocument(r *http.Request) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(bodyOf(r), maxDocument))
	if err == nil && len(text) >= maxDocument {
		err = apierr.New(apierr.KindTooLarge, "", "The document has more than %d bytes", maxDocument)
	}
	return text, err
}

func (c *call) setting(verb string, s setting) error {
	if s.action == "LifecycleConfiguration" {
		// Send AWS's default value of this header, because Terraform polls until it sees the header.
		c.w.Header().Set("X-Amz-Transition-Default-Minimum-Object-Size", "all_storage_classes_128K")
	}
	if verb == "Get" {
		answer, err := c.s3.GetBucketSetting(c.ctx, &s3v1.GetBucketSettingRequest{Bucket: c.bucket, Setting: s.action})
		if err != nil {
			return err
		}
		document := answer.GetDocument()
		if answer.Document == nil {
			document = s.initial
		}
		if document == "" && s.missing != "" {
			return apierr.New(apierr.KindNotFound, s.missing, "The bucket has no such configuration")
		}
		document = cmp.Or(document, s.initial)
		c.write(http.StatusOK, []byte(document))
		return nil
	}
	req := &s3v1.PutBucketSettingRequest{Bucket: c.bucket, Setting: s.action}
	status := http.StatusNoContent
	if verb == "Put" {
		text, err := readDocument(c.r)
		if err != nil {
			return err
		}
		if s.action == "BucketPolicy" {
			if !json.Valid(text) {
				return apierr.New(apierr.KindInvalid, "MalformedPolicy", "Policies must be valid JSON")
			}
		} else {
			status = http.StatusOK
			if err := xml.Unmarshal(text, &struct{}{}); err != nil {
				return malformed(err)
			}
		}
		req.Document = string(text)
	}
	if _, err := c.s3.PutBucketSetting(c.ctx, req); err != nil {
		return err
	}
	c.write(status, nil)
	return nil
}

func malformed(err error) error {
	return apierr.New(apierr.KindInvalid, "MalformedXML", "The XML you provided was not well-formed or did not validate against our published schema: %v", err)
}
